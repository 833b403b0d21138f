package e2e

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestProcedurePostgresLogicalReplication(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		old, next := startPostgres(t, "wal_level=logical"), startPostgres(t)
		psql(t, old.URL(), "CREATE PUBLICATION everything FOR ALL TABLES")
		psql(t, next.URL(), "CREATE SUBSCRIPTION everything CONNECTION '"+old.URL()+"' PUBLICATION everything")
		awaitSubscriber := func() {
			const newest = "SELECT max(number) FROM leader_events"
			await(t, "the subscriber to receive all changes", func() bool {
				time.Sleep(time.Second)
				return psql(t, next.URL(), newest) == psql(t, old.URL(), newest)
			})
		}

		// The mistake of running a candidate on the subscriber, and its remedy.
		f.use(postgresURL(next.Addr()))
		f.leader(0, "run", "--", "true")
		f.use(postgresURL(old.Addr()))
		f.launch()
		await(t, "the subscription to fail", func() bool { return strings.Contains(next.Log(), "duplicate key value") })
		psql(t, next.URL(), "TRUNCATE leader_elections, leader_terms, leader_candidates, leader_events")
		awaitSubscriber()

		// The switchover.
		f.stopAll()
		awaitSubscriber()
		psql(t, next.URL(), "DROP SUBSCRIPTION everything")
		psql(t, next.URL(), "SELECT setval(pg_get_serial_sequence('leader_events', 'number'), max(number)) FROM leader_events")
		f.use(postgresURL(next.Addr()))
		leader := f.launch()
		f.expectIn(f.leader(0, "history"), strconv.FormatInt(leader.term, 10))
	})
}
