package leaderelection

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/timing"
	"example.com/leaderelection/internal/wakeup"
)

// This file makes TryLead wait for the lease instead of returning a HeldError. Only the command
// "leader lock" makes such calls, unless it has --no-wait; see hooks.Hooks.TryLeadWaits.

// bidForLock makes one attempt to acquire the lease (see bidFunc).
func (c *tryCall) bidForLock(ctx context.Context) (*term, time.Duration, error) {
	c.leaves = true
	bid := c.newBid(priorityAfter(c.clock().Since(c.started)))
	// Don't let other hosts go first after failed terms. Every caller has its own work, so one
	// caller's failure does not predict that the next caller will fail.
	bid.Yield = contract.Yield{}
	// Most calls get the lease at once, and an SQL store would keep listing them after their exit.
	bid.Unlisted = c.stopWatching == nil

	answered, wait, err := c.sendBid(ctx, bid, c.store.Acquire)
	if answered == nil {
		return nil, wait, err
	}
	t, wait := c.applyVerdict(ctx, answered)
	if t != nil {
		// Each renewal writes the lease's priority to the store, so keep the priority of the bid.
		t.granted.Priority = bid.Priority
		return t, 0, nil
	}
	// Subscribe to notifications only after the first refusal, because subscribing costs more than
	// acquiring a free lease. A release between the refusal and the subscription is not missed,
	// because a new subscription starts with a notification.
	if c.stopWatching == nil {
		c.stopWatching = c.subscribe(ctx)
	}
	pause := min(wait, c.pauseAfter(bid))
	return nil, wait - pause, wakeup.Sleep(ctx, c.machine, pause)
}

// pauseAfter returns for how long the caller postpones its reaction to notifications after a
// refused bid. If each caller holds the lease only briefly, every release would otherwise make all
// waiting callers bid. The pauses are random, so among many waiting callers, one is always ready to
// bid soon.
//
// A caller with a priority does not pause, because the lease may be reserved for it.
func (c *tryCall) pauseAfter(bid contract.Bid) time.Duration {
	const perCandidate, longest = 50 * time.Millisecond, 500 * time.Millisecond
	excess := c.candidates - timing.FewCandidates
	if bid.Priority > 0 || excess <= 0 {
		return 0
	}
	return c.timing.Random(min(time.Duration(excess)*perCandidate, longest))
}

// unsubscribe ends the subscription of bidForLock, if there is one.
func (c *tryCall) unsubscribe() {
	if c.stopWatching != nil {
		c.stopWatching()
	}
}

// briefWait is how long a caller waits before its bids get a priority. Short waits have none,
// because priorities make all waiting callers send more requests.
const briefWait = 3 * time.Second

// priorityAfter returns the priority of a caller that has waited for the given time. The caller
// that has waited longest must go first, because the caller that is closest to the store would
// otherwise always win.
//
// Callers with equal priorities race for the lease, so the priority rises quickly at first: by one
// per second for the first 100 seconds. It also rises by one per minute, and so reaches maxPriority
// after 15 hours.
func priorityAfter(waited time.Duration) int {
	if waited < briefWait {
		return 0
	}
	seconds := min(waited/time.Second, 100)
	return int(min(seconds+waited/time.Minute, maxPriority))
}
