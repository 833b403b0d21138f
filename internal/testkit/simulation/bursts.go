package simulation

import (
	"time"

	"example.com/leaderelection/internal/bidqueue"
)

// This file simulates a burst of other jobs in a process that is short of CPU time, so that the bids
// for the simulated job have to wait for their turn.

const burst = "other jobs bid"

// startBurst fills the queue with other bids for the fault's duration.
func (i *instance) startBurst(f Fault) {
	for range bidqueue.Limit {
		turn := bidqueue.Join(i.witness, false)
		i.world.background.Go(func() {
			time.Sleep(f.For)
			turn.End()
		})
	}
}

// RunnableGoroutines implements bidqueue.RunnableSource. A turn only waits during a burst, and then
// for up to five seconds.
func (*witness) RunnableGoroutines() int { return 1000 }
