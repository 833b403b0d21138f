//go:build linux || darwin

package postgresstore_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/postgresstore"
)

func TestF47ServerClockStepsForward(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	step := server.DetachClock()
	server.Restart()
	storecases.KeepsLeaseThroughClockSteps(t, func() contract.Store { return postgresstore.New(open(t, "pgx", server.URL())) }, step)
}
