//go:build linux || darwin

package mysqlstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
)

func TestF12LeaseInDoubtIsLostLongAfterARestore(t *testing.T) {
	t.Parallel()
	server := start(t)
	sqltest.LosesLeaseInDoubt(seatOn(t, server), func() func() seat {
		startBackup := server.Backup()
		return func() seat {
			server.Kill()
			return seatOn(t, startBackup())
		}
	})
}
