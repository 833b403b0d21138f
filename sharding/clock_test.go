package sharding_test

import (
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/fakedb"
)

// After the stop, some shards get a standby whose first bid follows the step. The cluster fails the
// test if two instances work on one shard.
func TestF47ClockStepsAfterAnInstanceHasStopped(t *testing.T) {
	for delay := time.Duration(0); delay < 6*time.Second; delay += 700 * time.Millisecond {
		inCluster(t, 16, func(c *cluster) {
			database := &fakedb.DB{}
			c.database = pollingOnly{database}
			time.AfterFunc(soon+ttl+delay, func() { database.StepClock(3 * ttl) })
			c.grow(4)
			time.Sleep(ttl)
			c.leave(c.running[0])
			c.mustBeEvenAfter(2 * ttl)
		})
	}
}
