package sharding

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/memstore"
)

func TestOwnersBidWaitsBehindAtMostOneStandbyBid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(memstore.New(), time.Second)
		for range maxBids {
			c.bids <- struct{}{}
		}
		const standbys = 3
		for range standbys {
			go func() { _ = c.takeBidSlot(t.Context(), false) }()
		}
		synctest.Wait()
		owner := make(chan error, 1)
		go func() { owner <- c.takeBidSlot(t.Context(), true) }()
		synctest.Wait()

		for range 2 {
			<-c.bids
			synctest.Wait()
		}
		if len(owner) == 0 {
			t.Errorf("the owner is still waiting after two slots became free, want it ahead of %d standbys", standbys-1)
		}
	})
}
