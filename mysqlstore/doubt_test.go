//go:build linux || darwin

package mysqlstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
)

func TestF12LeaseInDoubtIsLostLongAfterARestore(t *testing.T) {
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
