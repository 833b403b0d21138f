//go:build linux || darwin

package postgresstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestF12LeaseInDoubtIsLostLongAfterARestore(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := startServer(t)
	connect := func() fixture { return newFixtureOn(t, open(t, "pgx", server.URL()), election) }
	sqltest.LosesLeaseInDoubt(connect(), func() func() fixture {
		backup := server.Backup(false)
		return func() fixture {
			server.Restore(backup)
			return connect()
		}
	})
}
