//go:build linux || darwin

package postgresstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

func TestListsWhatTheBidSays(t *testing.T) {
	url := electorURL(sharedServerURL(t))
	sqltest.ListsWhatTheBidSays(t, postgresstore.NewRegister(open(t, "pgx", url), pgxlisten.To(url)))
}

// A busy Store interrupts most statements that wait for a locked member list.
func TestInterruptedMemberListDoesNotBlockABid(t *testing.T) {
	t.Parallel()
	r := postgresstore.NewRegister(open(t, "pgx", electorURL(sharedServerURL(t))))
	postgresstore.InterruptIsSubscribed(r)
	if _, err := r.IsSubscribed(t.Context(), "election", "candidate"); err == nil {
		t.Error("IsSubscribed succeeded, want it to give up after two attempts")
	}
}

// The member list is empty between bursts of jobs, and a prepared statement keeps its plan.
func TestJoinsPlannedForAnEmptyListReadFewRows(t *testing.T) {
	t.Parallel()
	const arrive = `INSERT INTO leader_candidates SELECT job, host, 0, now() + '1h', ''
		FROM generate_series(1, 100) job, generate_series(1, 3) host`
	const calls = `CREATE FUNCTION calls() RETURNS text LANGUAGE sql AS $$
		SELECT json_agg(json_build_object('Key', job::text, 'ID', '1', 'Listener', '', 'Micros', 10000000))::text
		FROM generate_series(1, 100) job $$`
	db := open(t, "postgres", newDatabase(t))
	db.SetMaxOpenConns(1)
	execute(t, db, postgresstore.Schema, calls, arrive, "ANALYZE", "DELETE FROM leader_candidates", "VACUUM ANALYZE leader_candidates")
	execute(t, db, "SET plan_cache_mode = force_generic_plan", "PREPARE joins AS "+postgresstore.UpsertCandidates, "EXECUTE joins('[]')")
	execute(t, db, arrive, `EXECUTE joins(calls());
		CREATE TABLE rows_read AS SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'leader_candidates'`)
	if got := sqltest.QueryInt(t, db, "SELECT * FROM rows_read"); got == 0 || got > 200_000 {
		t.Errorf("100 joins read %d rows of a list of 300, want 1 to 200,000", got)
	}
}
