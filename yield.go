package leaderelection

import (
	"math"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/timing"
)

// After failed terms, the store makes candidates yield a free lease to each other (see
// register/yield.go). It decides how long each of them waits, and this file times that wait.

// yield is the latest wait. It belongs to the Election, so that calls that are canceled early add up.
type yield struct {
	term  int64 // after which the lease is free
	since timing.Instant
}

// start is called with each response that has State.Yielding. The wait counts from the first such
// response and not from its request, because the lease may have become free during a slow request.
func (y *yield) start(term int64, now timing.Instant) {
	if y.term != term {
		*y = yield{term: term, since: now}
	}
}

// yieldSoFar returns the Yield for the next bid. It limits the wait to a quarter of the time that the
// caller has left, so that a call does not time out while the lease is free.
func (c *candidacy) yieldSoFar() contract.Yield {
	y := contract.Yield{Limit: math.MaxInt64, Term: c.yield.term}
	if y.Term != 0 {
		y.Waited = c.clock().Since(c.yield.since)
	}
	ofContext, _ := c.caller.Deadline()
	ofAcquire, _ := c.caller.Value(acquireDeadlineKey{}).(time.Time)
	for _, deadline := range []time.Time{ofContext, ofAcquire, c.waitDeadline} {
		if left := time.Until(deadline); left > 0 {
			y.Limit = min(y.Limit, left/4)
		}
	}
	return y
}

// acquireDeadlineKey is the context key for the deadline of Acquire. Only a context reaches the
// Election through any Participant that wraps it, and a real deadline would also end the term.
type acquireDeadlineKey struct{}
