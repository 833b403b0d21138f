package leaderelection

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hedge"
)

// leaveTimeout is how long removing an instance from the member list may delay a stop, in addition
// to a few round trips. It is short because the entry expires anyway, and the store may be frozen.
const leaveTimeout = 300 * time.Millisecond

// leaveMemberList removes this instance from the store's member list, so that it is no longer shown
// as a candidate. It sends nothing unless a bid has left an entry there.
//
// The caller must hold campaignMutex, because all candidacies of an Election share the entry. It must
// also have released the lease, which is more urgent.
func (c *candidacy) leaveMemberList() {
	// If a call has not returned yet, the store is not responding, and a late bid would undo the
	// removal.
	if len(c.leaseSlots) > 0 || c.listing.IsEmpty() {
		return
	}
	timeout := leaveTimeout
	if !c.outage.Active { // timeouts inflate c.latency
		timeout = min(timeout+4*c.latency, settleTimeout)
	}
	remove := func(ctx context.Context) (contract.State, error) { return contract.State{}, c.listing.Remove(ctx) }
	_, _ = hedge.Once(context.Background(), c.leaseSlots, c.requestWithTimeout(context.Background(), timeout, remove))
}

// leaveAfterSettle is like leaveMemberList, for a candidacy that has already unlocked campaignMutex.
// It does nothing if another candidacy holds the mutex, because the instance is then still a candidate.
func (c *candidacy) leaveAfterSettle() {
	select {
	case c.campaignMutex <- struct{}{}:
		c.leaveMemberList()
		<-c.campaignMutex
	default:
	}
}
