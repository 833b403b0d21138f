package redisstore_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestF47ServerClockStepsForward(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	step := server.DetachClock()
	server.RestartEmpty()
	storecases.KeepsLeaseThroughClockSteps(t, func() contract.Store { return newStore(t, server.Options()) }, step)
}
