//go:build linux || darwin

package postgresstore_test

import (
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// fakeQueue makes pg_notify fail as it does with a full queue, while the table full_queue has a row.
// As in the real queue, a row that has been read remains until the queue's usage is queried. Before
// PostgreSQL 17, filling the real queue takes 8 GB.
const fakeQueue = `CREATE TABLE full_queue (is_read boolean DEFAULT false);
	CREATE FUNCTION public.pg_notification_queue_usage() RETURNS void LANGUAGE sql
		AS 'DELETE FROM full_queue WHERE is_read';
	CREATE FUNCTION public.pg_notify(text, text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
		IF EXISTS (SELECT FROM full_queue) THEN
			RAISE program_limit_exceeded USING MESSAGE = 'too many notifications in the NOTIFY queue';
		END IF;
		PERFORM pg_catalog.pg_notify($1, $2);
	END $$`

func TestF21FullNotifyQueueDoesNotBlockTheElection(t *testing.T) {
	t.Parallel()
	url := newDatabase(t) + "&search_path=public,pg_catalog"
	db := open(t, "pgx", url)
	execute(t, db, postgresstore.Schema, fakeQueue)
	s := newFixtureOn(t, db, election, pgxlisten.To(url)).AfterQuarantine()
	notifications := s.Store.Watch(t.Context(), election, "follower")
	await.That(t, "the listener", func() bool { return len(notifications) > 0 })

	execute(t, db, `INSERT INTO full_queue DEFAULT VALUES`, `TRUNCATE leader_events`)
	await.That(t, "a term in the history", func() bool { // retried, because a slow write is skipped
		s.Release(s.Acquire(time.Hour))
		return sqltest.QueryInt(t, db, `SELECT count(*) FROM leader_events`) > 0
	})
	s.Acquire(time.Hour)
	follow := func() contract.State {
		follower := contract.Candidate{Key: election, ID: "follower", TTL: time.Hour, Retry: time.Second}
		state, err := s.Store.Acquire(t.Context(), contract.Bid{Candidate: follower, Claim: "claim"})
		must.Succeed(t, err)
		return state
	}
	await.That(t, "a polling follower with a warning", func() bool {
		state := follow()
		return state.Polling && strings.Contains(state.Warning, "NOTIFY queue is full")
	})

	execute(t, db, `UPDATE full_queue SET is_read = true`)
	await.That(t, "notifications to return", func() bool { return !follow().Polling })
}
