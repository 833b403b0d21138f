package leaderelectiontest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/calendar"
)

// RunSchedule is like [leaderelection.Election.RunSchedule], but the test decides when the job is
// due: each term that [Fake.BecomeLeader] starts is one run, and ends when work returns. While a
// run is set with [Fake.SetDone], work is not called. [Fake.Schedule] is optional, and is only
// validated.
//
// As with a real election, an error or a panic in work does not end the call. When ctx is canceled,
// a run in progress has 10 seconds to finish; use [Fake.Stop] to cancel it immediately.
//
// [leaderelection.Participant] does not have this method, so declare an interface for it.
func (f *Fake) RunSchedule(ctx context.Context, work func(ctx context.Context) error) error {
	if work == nil {
		return errors.New("leaderelectiontest: RunSchedule requires a work function")
	}
	if f.Schedule != nil {
		if _, err := calendar.JobAt(f.Schedule, time.Now()); err != nil {
			return fmt.Errorf("leaderelectiontest: RunSchedule: %w", err)
		}
	}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		waitClosed(f.workDone(), time.After(leaderelection.DefaultDrainTimeout/3))
		cancel()
	})()
	return f.participate(running, func(term context.Context) error {
		f.mu.Lock()
		isDue := f.doneRun == nil
		f.mu.Unlock()
		if isDue && ctx.Err() == nil {
			_ = f.callSafely(term, work)
		}
		return nil
	})
}
