package leaderelection

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/wakeup"
)

// handOver ends a term: first IsLeader is false, then the work is told and
// returns, then the lease is released, so that nobody starts before this
// instance has stopped (P3, F31). While it waits for a voluntary end it goes on
// renewing; after an involuntary one there is nothing left to keep, and it only
// waits. It returns an error where that must end the candidacy.
func (c *candidacy) handOver(ctx context.Context, t *term, cause *TermError) error {
	t.ended = c.clock()
	c.current.Store(nil)
	t.cancelWork(cause)
	c.observe(Event{Kind: TermEnded, Term: t.granted.Term, Err: cause})
	level := slog.LevelInfo
	if cause.isLoss() || cause.isStuck() {
		level = slog.LevelWarn
	}
	c.log(level, "the term has ended", slog.Int64("term", t.granted.Term), slog.Any("cause", cause))

	t.drained = c.drain(t)
	lost := cause
	if !cause.isLoss() {
		lost, t.handover = c.keepWhileDraining(ctx, t)
	}
	t.setReleased()
	impatient := t.failed.Done()
	if c.returnsOnDrainTimeout || t.watchdog.WasFed() {
		impatient = closed
	}
	err := c.awaitDrained(ctx, t, impatient)
	if lost != nil && lost.Reason == contract.ReasonExpired {
		c.releaseLapsed(t)
	}
	return err
}

// releaseLapsed releases a lease that has lapsed by this machine's clocks. After a jump of the clock, the store holds
// most of it still (F03). The return of Lead's work proves that nobody works by it. Nothing does for Start: who
// asks IsLeader counts on the rest of the lease. And the next run of a job that was cut off is in no hurry.
//
// It tries once, for no longer than the store holds the lease: the store may be why it has lapsed.
func (c *candidacy) releaseLapsed(t *term) {
	began := c.clock()
	left := t.lease.deadline.plus(c.timing.margin).since(began)
	mayRemain := c.workMayRemain != nil && c.workMayRemain()
	if c.work == nil || c.job != nil || mayRemain || t.drained.Err() == nil || left <= 0 {
		return
	}
	end := contract.End{Reason: t.cause().Reason, Drained: began.since(t.ended)}
	if c.releaseOnce(context.Background(), t.granted, end, c.timing.releaseTimeout(left, c.took)) == nil {
		c.released(t, began)
	}
}

// drain returns a ctx that ends when callbacks and work of the term have returned.
func (c *candidacy) drain(t *term) context.Context {
	drained, done := context.WithCancel(context.Background())
	patience, stop := c.machine.NewTimer(c.timing.margin)
	callbacksDone := c.callbacks.end(patience)
	over := func() {
		c.observe(Event{Kind: Drained, Term: t.granted.Term, Elapsed: c.clock().since(t.ended)})
		stop()
		done()
	}
	if callbacksDone == closed && t.workDone == closed {
		over()
		return drained
	}
	go func() {
		<-callbacksDone
		<-t.workDone
		over()
	}()
	return drained
}

// keepWhileDraining renews until everything has returned, and then releases. If
// that takes longer than the drain timeout, it leaves the lease to expire. lost is not nil if the lease ends first.
func (c *candidacy) keepWhileDraining(ctx context.Context, t *term) (lost *TermError, err error) {
	bounded, cancel := c.machine.WithTimeout(t.drained, c.drainTimeout)
	defer cancel()
	lost = c.keepLease(bounded, t)
	switch {
	case lost != nil:
		c.log(slog.LevelWarn, "the lease ended while the work was still finishing",
			slog.Int64("term", t.granted.Term), slog.Any("cause", lost))
		c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: lost})
		return lost, nil
	case t.drained.Err() == nil:
		c.log(slog.LevelError, "callbacks or work did not return in time; the lease is left to expire",
			slog.Int64("term", t.granted.Term), slog.Duration("timeout", c.drainTimeout))
		c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: ErrDrainTimeout})
		return nil, ErrDrainTimeout
	}
	c.release(ctx, t)
	return nil, nil //nolint:nilnil // neither lost nor late
}

// release ends the lease, on a ctx of its own: that the caller's ended is
// the most frequent reason to release. It tries again until its time is over,
// since nobody leads until the lease ends if it isn't released. A packet may be lost, and an
// error that comes at once may pass: go-redis refuses to connect for a while after it could
// not, whether or not the server is back.
func (c *candidacy) release(ctx context.Context, t *term) {
	began := c.clock()
	bound := c.timing.releaseTimeout(t.lease.remaining(began), c.took)
	end := contract.End{Reason: t.cause().Reason, Drained: began.since(t.ended)}
	switch {
	case c.job != nil && c.job.outcome != nil:
		end.Done = c.job.outcome
		bound = t.lease.remaining(began) // or the job is run again
	case t.hasReturned() && ctx.Err() == nil: // it goes on, and may be as quick the next time
		end.Rest = max(0, c.timing.retry-began.since(t.sent))
	}
	if c.job != nil && end.Done == nil {
		end.Undone = c.job.undone(t.cause())
		c.observe(Event{Kind: JobUndone, Term: t.granted.Term, Run: runOf(t.granted, began.since(t.sent), *end.Undone)})
	}
	defer c.requests.abandon()
	err := ErrLeaseExpired
	for left := bound; left > 0 && err != nil; left = bound - c.clock().since(began) {
		var answered *request
		answered, err = c.ask(context.Background(), c.releaseRequest(context.Background(), t.granted, end, left), c.timing.patience(left, c.took))
		if answered != nil && err != nil {
			_ = wakeup.Sleep(context.Background(), c.machine, bound/16)
		}
	}
	if err != nil {
		c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: err})
		c.log(slog.LevelWarn, "could not release the lease; it is left to expire",
			slog.Int64("term", t.granted.Term), slog.Any("error", err))
		return
	}
	if end.Done != nil {
		c.job.run.Unnoted = !t.lease.isValidAt(c.clock()) // a later term may have begun first
	}
	c.released(t, began)
}

// released tells of a release that was begun then.
func (c *candidacy) released(t *term, began instant) {
	c.observe(Event{Kind: Released, Term: t.granted.Term, Elapsed: c.clock().since(began)})
	c.log(slog.LevelInfo, "released the lease", slog.Int64("term", t.granted.Term))
	c.retract(t)
}

// releaseOnce asks the store once to release a lease, or what may have become one.
func (c *candidacy) releaseOnce(ctx context.Context, lease contract.Lease, end contract.End, timeout time.Duration) error {
	_, err := callOnce(ctx, c.leaseCalls, c.releaseRequest(ctx, lease, end, timeout))
	return err
}

func (c *candidacy) releaseRequest(ctx context.Context, lease contract.Lease, end contract.End, limit time.Duration) *request {
	return c.within(ctx, limit, func(ctx context.Context) (contract.State, error) {
		return contract.State{}, c.store.Release(ctx, lease, end)
	})
}

// awaitDrained waits until callbacks and work have returned: the next term is not
// sought before, or the same work would run twice in one process (F25). It says
// so while it waits. Once ctx has ended or impatient is closed, it waits until the drain timeout at most.
func (c *candidacy) awaitDrained(ctx context.Context, t *term, impatient <-chan struct{}) error {
	stopping, giveUp := ctx.Done(), (<-chan time.Time)(nil)
	every := max(shortestInterval, min(c.timing.ttl, c.drainTimeout))
	notice, stopNotice := c.machine.NewTimer(every)
	defer func() { stopNotice() }()
	for warned := false; ; warned = true {
		select {
		case <-t.drained.Done():
			c.unfinished = nil
			return context.Cause(t.failed)
		case <-stopping:
			stopping, giveUp = nil, c.drainTimeoutOf(t)
			continue
		case <-impatient:
			impatient, giveUp = nil, c.drainTimeoutOf(t)
			continue
		case <-giveUp:
			if t.drained.Err() != nil { // in time: it was the release that took so long
				giveUp = nil
				continue
			}
			c.unfinished = t
			if err := context.Cause(t.failed); err != nil {
				return errors.Join(err, ErrDrainTimeout)
			}
			return ErrDrainTimeout
		case <-notice:
			notice, stopNotice = c.machine.NewTimer(every)
		}
		c.observe(Event{Kind: Draining, Term: t.granted.Term, Elapsed: c.clock().since(t.ended)})
		if !warned {
			c.log(slog.LevelWarn, "still waiting for callbacks or work of an ended term; no new term is sought until they return",
				slog.Int64("term", t.granted.Term))
		}
	}
}

// drainTimeoutOf is when waiting for what was done in the term's name has an end.
func (c *candidacy) drainTimeoutOf(t *term) <-chan time.Time {
	left := c.drainTimeout - c.clock().since(t.ended)
	if left <= 0 {
		over := make(chan time.Time)
		close(over)
		return over
	}
	fired, _ := c.machine.NewTimer(left)
	return fired
}
