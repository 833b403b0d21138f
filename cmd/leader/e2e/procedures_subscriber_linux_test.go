package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
)

// The repair deletes the subscriber's copies of a finished job and a pause, which the switchover must
// bring back.
func TestProcedurePostgresLogicalReplication(t *testing.T) {
	nightly(t)
	const page = storePages + "postgres.md"
	procedure(t, func(f *fleet) {
		old := startPostgres(t, "wal_level=logical")
		next := startPostgres(t)
		psql(t, old.URL(), "CREATE PUBLICATION everything FOR ALL TABLES")
		psql(t, next.URL(), "CREATE SUBSCRIPTION everything CONNECTION '"+old.URL()+"' PUBLICATION everything")
		awaitSubscriber := func() {
			const newest = "SELECT max(at) FROM leader_events"
			await(t, "the subscriber to receive all changes", func() bool {
				time.Sleep(time.Second)
				return psql(t, next.URL(), newest) == psql(t, old.URL(), newest)
			})
		}
		f.use(postgresURL(old.Addr()))
		f.launch()
		f.leader(0, "run", "--key", "imports", "--", "true")
		f.leader(0, "pause", "--key", "imports")
		awaitSubscriber()

		// The mistake of running a candidate on the subscriber, and the repair.
		for _, server := range []*postgrestest.Server{next, old} {
			f.use(postgresURL(server.Addr()))
			f.leader(0, "run", "--key", "reports", "--", "true")
		}
		await(t, "the subscription to fail", func() bool { return strings.Contains(next.Log(), "duplicate key value") })
		psql(t, next.URL(), docexample.Block(t, page, "TRUNCATE"))
		awaitSubscriber()

		// The switchover.
		f.stopAll()
		awaitSubscriber()
		psql(t, next.URL(), "DROP SUBSCRIPTION everything")
		copyTables := exec.Command("sh", "-c", docexample.Block(t, page, "pg_dump"))
		copyTables.Dir = f.dir
		programs := filepath.Dir(postgrestest.Program(t, "pg_dump"))
		copyTables.Env = append(os.Environ(), "OLD="+old.URL(), "NEW="+next.URL(), "PATH="+programs+":"+os.Getenv("PATH"))
		must.Run(t, copyTables)
		f.use(postgresURL(next.Addr()))
		leader := f.launch()

		f.expectIn(f.leader(0, "history", "-n", "1"), strconv.FormatInt(leader.term, 10))
		f.expectIn(f.leader(1, "status", "--key", "imports", "--output", "json"), `"state": "paused"`)
	})
}
