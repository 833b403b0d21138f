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
	if deadline, ok := c.caller.Deadline(); ok {
		y.Limit = time.Until(deadline) / 4
	}
	if deadline := c.waitDeadline.Load(); deadline != nil {
		y.Limit = min(y.Limit, time.Until(*deadline)/4)
	}
	return y
}

// A waitLimiter is an Election, or a Participant that embeds one.
type waitLimiter interface {
	limitWait(deadline time.Time) (undo func())
}

// limitWait sets waitDeadline, unless a concurrent call has set it.
func (e *Election) limitWait(deadline time.Time) (undo func()) {
	e.waitDeadline.CompareAndSwap(nil, &deadline)
	return func() { e.waitDeadline.CompareAndSwap(&deadline, nil) }
}
