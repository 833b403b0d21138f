//go:build unix

package stores

import (
	"context"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The URL has no target_session_attrs.
func TestSlowPrimaryWinsAgainstAStandby(t *testing.T) {
	primary := postgrestest.Start(t)
	standby := primary.Backup(true)
	standby.Restart()
	slow := servertest.NewProxy(t, primary.Addr())
	slow.DelayConnections(2500 * time.Millisecond)
	store, err := Location{URL: postgrestest.URL(slow.Addr() + "," + standby.Addr())}.Open()
	must.Succeed(t, err)
	defer store.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var isStandby bool
	must.Succeed(t, store.Backend().(Postgres).DB.QueryRowContext(ctx, "SELECT pg_is_in_recovery()").Scan(&isStandby))

	if isStandby {
		t.Error("got a connection to the standby, want the primary")
	}
}
