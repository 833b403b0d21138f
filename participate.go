package leaderelection

import (
	"context"
	"errors"
	"time"

	"example.com/leaderelection/contract"
)

// Lead takes part in the election, and runs work for as long as this instance
// leads, once for each term. When the term ends, the ctx given to work ends with
// the reason as its context.Cause (ErrLeaseExpired, ErrDeposed, ErrResigned,
// ErrStuck, ErrStopped), and the lease is released only after work has returned. So is what the
// store still holds of a lease that has expired: work must have stopped all that it has begun when it returns.
//
// If work returns nil by itself, somebody else has the next turn, and this instance goes on
// as a candidate. No instance begins within a RetryInterval of the last beginning, nor within
// longer and longer times while work returns at once. If it returns an error, Lead releases the lease
// and returns that error: this instance then takes part no more. To go on after an error, log it and
// return nil. What it returns after its ctx had ended is returned
// only if Lead ends anyway, and logged otherwise; an error that only says that the
// ctx has ended counts as none. Everything else is as with Start.
//
// The ctx's Err compares the clock with the lease at every call, as IsLeader does;
// that of a ctx derived from it tells of the end when the timer has fired.
//
// work must return when its ctx ends, and must not call Stop or Resign and wait
// for them: they wait for work. TermFromContext tells it its fencing token. Work that hangs keeps
// the lead for ever, unless it calls Progress.
func (e *Election) Lead(ctx context.Context, work func(ctx context.Context) error) error {
	if work == nil {
		return errors.New("leaderelection: Lead needs work to do; use Start to take part without")
	}
	return e.run(ctx, work, nil)
}

// Start takes part in the election. It blocks, and returns nil after ctx ended
// or Stop was called, when the lease has been released. What makes it return
// an error:
//   - *ConfigurationError: the store's first answer showed that retrying cannot help;
//   - *PanicError: a callback panicked;
//   - ErrDrainTimeout: callbacks had not returned within the drain timeout;
//   - one that says that the program has closed the store's client;
//   - ErrAlreadyStarted: Start or Lead is running;
//   - ErrStopped: Stop had been called before.
//
// Requests to the store have the values of ctx, but not its span of OpenTelemetry: that trace would never end.
//
// A store that cannot be reached is none of them: Start goes on trying, and says
// so. Start may be called again once it has returned, unless Stop was called.
func (e *Election) Start(ctx context.Context) error {
	return e.run(ctx, nil, nil)
}

// Once runs work, unless some instance has done so today (PerDay), in this hour, week or month, or within
// the time per. Call it on every instance, whenever the job is due:
//
//	cron.AddFunc("0 4 * * *", func() { _, err := invoices.Once(ctx, leaderelection.PerDay, sendInvoices); log.Print(err) })
//
// Each job needs an election of its own, here with NewConfig("invoices"): a store remembers one run
// for each election, so a second job would count as done. Beside Start, Lead or another Once of the
// same election it returns ErrAlreadyStarted.
//
// For a job that isn't tied to the calendar, choose per between the time that instances' clocks may differ, and
// the time from one run to the next. Half of that is good where a run is due at the same time everywhere.
// If each instance counts an interval from its own start, take a little less than the interval.
// per counts from when a run began, by the store's clock.
//
// Where another instance is at it, Once waits until that is done; if that one dies, it takes
// over. So a job is run once where all is well, and again after a crash in the middle: the
// term (TermFromContext) keeps the dead one's late writes out. A run counts as done when work
// has returned, also with an error (but see WithRetryFailed), and not if its ctx had ended
// before. Work that finds that it can't do the job returns ErrResigned, or an error that
// wraps it and says why: then another instance has a go. Callbacks, if there are any, must
// return too, or the run can't be noted. After work that is stuck (see Progress), one more instance has a go;
// if it is stuck there too, the run has failed.
//
// It returns what was done, by this call or by another instance, and the error of this call's
// work. Else the error says why nothing is known to be done: ctx has ended, ErrStuck, or one of
// those of Start. The store keeps the note with the election's other data. Where it loses them, the job
// may be run again.
func (e *Election) Once(ctx context.Context, per time.Duration, work func(ctx context.Context) error) (Run, error) {
	if work == nil {
		return Run{}, errors.New("leaderelection: Once needs work to do")
	}
	j, err := e.newJob(ctx, per)
	if err != nil {
		return Run{}, err
	}
	err = e.run(ctx, work, j)
	switch {
	case errors.Is(err, ErrDrainTimeout): // work may still be at it, and write j
		return Run{}, err
	case err != nil:
		return j.run, err
	case j.isDone():
		return j.run, j.err
	case ctx.Err() != nil:
		return Run{}, context.Cause(ctx)
	default:
		return Run{}, ErrStopped
	}
}

// OnBecomeLeader registers a callback that runs when a term begins, after those
// registered earlier. If this instance leads already, it runs promptly. It runs
// apart from the election and may block, but the next term waits for it. One that
// has not begun when the term ends does not run in that term: so give slow
// preparations a callback of their own, before the one that starts the work. Else
// the work may start when the lose callbacks have run already.
func (e *Election) OnBecomeLeader(callback func()) {
	if callback != nil {
		e.callbacks.onBecome(callback)
	}
}

// OnLoseLeadership registers a callback that runs when a term ends, after those
// registered earlier. By then IsLeader is false and the become callbacks have
// returned, or had the safety margin to do so. If the term ended before the first
// of those could begin, it does not run either. On a voluntary end the lease is
// released only after the callback has returned: to exit in it keeps everybody
// waiting for the lease's end.
func (e *Election) OnLoseLeadership(callback func()) {
	if callback != nil {
		e.callbacks.onLose(callback)
	}
}

// Resign gives the current term up and stays a candidate, which sits out one
// RetryInterval so that others have the first chance. It blocks until the lease
// has been released, at most until ctx ends or the drain timeout has passed
// (ErrDrainTimeout). ErrNotLeader says that there was nothing to give up.
func (e *Election) Resign(ctx context.Context) error {
	l := e.sureLease()
	if l == nil {
		return ErrNotLeader
	}
	l.owner.end(TermError{Reason: contract.ReasonResigned})
	select {
	case <-l.owner.released.Done():
		return l.owner.handover
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Stop ends the candidacy for good, and blocks until Start has returned: work
// and callbacks have ended and the lease is released. It returns
// ErrDrainTimeout if they had not ended within the drain timeout, which is also
// what happens when a callback or work calls it and waits. It is idempotent, and
// safe before Start and after it.
func (e *Election) Stop() error { return e.Shutdown(context.Background()) }

// Shutdown is Stop, but returns the error of ctx if that ends first. The candidacy ends all the same.
func (e *Election) Shutdown(ctx context.Context) error {
	e.mu.Lock()
	e.stopped = true
	c := e.running
	works := c == nil && e.unfinished != nil && e.unfinished.drained.Err() == nil // of a Start that waited no longer
	e.mu.Unlock()
	switch {
	case works:
		return ErrDrainTimeout
	case c == nil:
		return nil
	}
	c.stop(ErrStopped)
	select {
	case <-c.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	if errors.Is(c.err, ErrDrainTimeout) {
		return ErrDrainTimeout
	}
	return nil
}
