package leaderelection

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/hedge"
	"example.com/leaderelection/internal/wakeup"
)

// RunNow runs work on this instance for the latest time of the election's schedule, even if that
// time already has a run. Use it to repeat a failed run. It works beside [Election.RunSchedule] or
// [Election.Once] on the same Election, for example in an admin handler, and in a process of its
// own:
//
//	run, err := election.RunNow(context.WithoutCancel(r.Context()), sendInvoices)
//
// The work runs under the job's lease, and the results are those of Once. If a run is in progress
// on any instance, or starts while RunNow waits, RunNow returns that run instead of starting
// another; [Run.Here] is then false. While the election is paused, RunNow returns an error at once.
// While the store is unavailable, it waits.
//
// The result becomes the job's last run, so a success clears an alarm, and a failure raises one.
// However, RunNow does not replace the record of a later scheduled time, which can exist if clocks
// or time zones differ. It never counts for the next scheduled time, whose run waits for it,
// unless that run's instance preempts this one (see [WithPreemption]). RunNow itself never preempts.
//
// RunNow starts work at most once. If the run is interrupted, for example by ctx, a step-down or a
// lost lease, or if work returns [ErrResigned], RunNow returns that cause. The last run then stays
// as it was, and no instance repeats the call. RunNow does not count toward the attempts of
// RunSchedule, and works after they are used up. RunSchedule does not wait for RunNow at shutdown,
// but [Election.Stop] cancels it and waits.
func (e *Election) RunNow(ctx context.Context, work func(ctx context.Context) error) (Run, error) {
	switch {
	case work == nil:
		return Run{}, errors.New("leaderelection: RunNow needs a work function")
	case e.schedule == nil:
		return Run{}, errors.New("leaderelection: RunNow needs a schedule; pass WithSchedule to New")
	case e.callerTerm.Get() != nil:
		return Run{}, errors.New("leaderelection: RunNow was called from the election's own work or callback, for which it would wait forever")
	}
	current, err := calendar.JobContaining(e.schedule, e.localTime())
	if err != nil {
		return Run{}, fmt.Errorf("leaderelection: RunNow: %w", err)
	}
	current.Caller = contract.CallerRunNow
	j := &job{
		Job: current, called: e.clock(), due: calendar.DueOf(e.schedule, current, e.zone()),
		following: calendar.Upcoming(e.schedule, current, e.zone(), 1),
	}
	c := e.newCandidacy(ctx, work, j)
	return j.result(ctx, c.occupy(c.runOnRequest))
}

// runOnRequest notes the job's last run, and then campaigns until a later one is complete. While
// another call on this Election has the turn, it polls the store, because that call would wait
// through a pause.
func (c *candidacy) runOnRequest(ctx context.Context) error {
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		state, waited, err := c.readJob(ctx)
		if err != nil {
			return err
		}
		if isFirst {
			c.job.AfterTerm = lastTermBefore(state, waited)
		}
		if state.Pause != nil {
			return c.pausedError(state.Pause)
		}
		waiting, cancel := c.machine.WithTimeout(ctx, c.timing.Retry)
		hasTurn := c.takeTurn(waiting)
		cancel()
		if hasTurn {
			return c.loop(ctx)
		}
	}
	return nil
}

// lastTermBefore returns a term up to which runs had completed when RunNow was called. The store's
// first response is state, and its request was sent the given time after the call. Terms decide
// from then on, because on a store without a clock, a run's times are those of its machine.
func lastTermBefore(state contract.State, waited time.Duration) int64 {
	if state.Run == nil {
		return 0
	}
	if ago := state.Now.Sub(state.Run.Ended); ago >= 0 && ago < waited {
		return state.Run.Term - 1
	}
	return state.Run.Term
}

// readJob reads the election's state, and retries until ctx is canceled or retrying cannot help. It
// also returns the time from the call of RunNow until the successful request was sent.
func (c *candidacy) readJob(ctx context.Context) (contract.State, time.Duration, error) {
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		var waited time.Duration
		state, err := hedge.Once(ctx, c.otherSlots, c.requestWithTimeout(ctx, c.timing.TTL, func(ctx context.Context) (contract.State, error) {
			waited = c.clock().Since(c.job.called)
			return c.store.Read(ctx, c.candidate)
		}))
		switch {
		case err == nil:
			return state, waited, nil
		case errkind.IsPermanent(err), errkind.IsClientClosed(err):
			return contract.State{}, 0, fmt.Errorf("leaderelection: RunNow: %w", err)
		case isFirst && ctx.Err() == nil:
			c.log(slog.LevelWarn, "cannot reach the store; retrying", slog.Any("error", err))
		}
		_ = wakeup.Sleep(ctx, c.machine, c.timing.Jittered(c.timing.Retry))
	}
	return contract.State{}, 0, context.Cause(ctx)
}

// pausedError returns the result of RunNow during a pause.
func (e *Election) pausedError(pause *contract.Pause) error {
	return fmt.Errorf("leaderelection: RunNow: %q is paused by %s until %s; resume the election first",
		e.candidate.Key, quoteIfNeeded(pause.By), formatPauseEnd(pause))
}
