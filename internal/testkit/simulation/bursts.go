package simulation

import (
	"time"

	"example.com/leaderelection/internal/bidqueue"
)

// This file simulates a burst of other jobs in a process that is short of CPU time, so that the bids
// for the simulated job have to wait for their turn.

const burst = "other jobs bid"

// startBurst fills the queue with other bids, which then fail or succeed.
func (i *instance) startBurst(lasts time.Duration, fails bool) {
	turns := make([]*bidqueue.Turn, 0, bidqueue.Limit)
	for range bidqueue.Limit {
		turns = append(turns, bidqueue.Join(i.witness))
	}
	i.world.background.Go(func() {
		time.Sleep(lasts)
		for _, turn := range turns {
			turn.End(fails)
		}
	})
}

// IsProcessBusy implements bidqueue.BusySource. A turn only waits during a burst.
func (*witness) IsProcessBusy() bool { return true }
