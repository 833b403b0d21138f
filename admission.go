package leaderelection

import (
	"context"
	"slices"
	"time"
)

// This file decides which calls may use an Election at the same time. There is one call of Start,
// Lead, Once or RunSchedule. Beside the last two, there can be calls of RunNow.

// enter registers c, so that Stop can end it. If c replaces an earlier call of Once, enter first
// waits for that call to return.
func (c *candidacy) enter(ctx context.Context) error {
	for {
		replaced, err := c.tryEnter()
		if replaced == nil {
			return err
		}
		replaced.stop(errReplaced)
		select {
		case <-replaced.done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// tryEnter registers c, or returns the candidacy that must end first.
func (c *candidacy) tryEnter() (replaced *candidacy, err error) {
	e := c.Election
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.stopped:
		err = ErrStopped
	case c.job.isRequested() && (e.running == nil || e.running.runsJobs()):
		e.requested = append(e.requested, c)
	case e.running == nil && (len(e.requested) == 0 || c.runsJobs()):
		e.running = c
	case e.running != nil && c.job.replace(e.running.job):
		replaced = e.running
	default:
		err = ErrAlreadyStarted
	}
	return replaced, err
}

// runsJobs reports whether c gives up its turn after each run, which Start and Lead never do.
func (c *candidacy) runsJobs() bool { return c.job != nil || c.isSchedule }

// candidacies returns the registered candidacies. e.mu must be held.
func (e *Election) candidacies() []*candidacy {
	all := slices.Clone(e.requested)
	if e.running != nil {
		all = append(all, e.running)
	}
	return all
}

// takeTurn waits until no other candidacy of this Election is bidding or leading, and reports
// whether c may bid. It returns false if ctx is canceled first. The turn lasts until settle.
func (c *candidacy) takeTurn(ctx context.Context) bool {
	if c.hasTurn {
		return true
	}
	select {
	case c.turn <- struct{}{}: // even if ctx is canceled, so that the result does not depend on chance
	default:
		select {
		case c.turn <- struct{}{}:
		case <-ctx.Done():
			return false
		}
	}
	c.hasTurn = true
	return true
}

// settleTimeout bounds how long an ending candidacy waits for its last log records to be written
// and for abandoned store calls to return.
const settleTimeout = time.Second

// settle waits briefly for the candidacy's store calls, logs and events, and ends its turn.
func (c *candidacy) settle() {
	e := c.Election
	settle, cancel := e.machine.WithTimeout(context.Background(), min(settleTimeout, e.timing.TTL))
	defer cancel()
	if c.hasTurn { // otherwise the calls are another candidacy's, and must not be held up
		defer func() { <-e.turn }()
		c.withdrawPending(unconfirmedLimit)
		e.background.Wait() // each is bounded by timing.WithdrawalTimeout
		e.asyncCalls.Flush(settle)
		e.leaseSlots.AwaitIdle(settle)
		e.otherSlots.AwaitIdle(settle)
	}
	e.logs.Flush(settle)
	e.events.Flush(settle)
}

// leave unregisters the candidacy.
func (c *candidacy) leave() {
	c.settle()
	c.mu.Lock()
	if c.running == c {
		c.running = nil
	}
	c.requested = slices.DeleteFunc(c.requested, func(other *candidacy) bool { return other == c })
	c.mu.Unlock()
	close(c.done)
}
