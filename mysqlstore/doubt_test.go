//go:build linux || darwin

package mysqlstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestF12LeaseInDoubtIsLostLongAfterARestore(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := start(t)
	sqltest.LosesLeaseInDoubt(fixtureOn(t, server), func() func() fixture {
		startBackup := server.Backup()
		return func() fixture {
			server.Kill()
			return fixtureOn(t, startBackup())
		}
	})
}
