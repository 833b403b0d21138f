package leaderelection_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
)

// These tests run the recipes of example_deadline_test.go and example_older_run_test.go.

func TestFinishWithinRefusesALateStart(t *testing.T) {
	for name, interrupt := range map[string]func(*testing.T, *candidate){
		"a crash":      func(_ *testing.T, a *candidate) { a.crash() },
		"a deployment": func(t *testing.T, a *candidate) { a.mustStop(t) },
	} {
		withHourlyJob(t, name, func(t *testing.T, h *hourlyJob) {
			a := h.firstRun(untilCanceled)
			var starts atomic.Int32
			h.runOn(h.instance("b"), finishWithin(8*time.Minute, func(context.Context) error {
				starts.Add(1)
				return nil
			}))
			advance(10 * time.Minute)
			interrupt(t, a)
			advance(time.Minute)
			if run := h.inspect().LastRun(); starts.Load() != 0 || !run.Failed || !strings.Contains(run.Result, "too late") {
				t.Errorf("got %d starts and the run %+v, want no start and a failure", starts.Load(), run)
			}
			advance(time.Hour)
			if run := h.inspect().LastRun(); starts.Load() != 1 || run.Failed {
				t.Errorf("in the next hour: got %d starts and the run %+v, want one start and a success", starts.Load(), run)
			}
		})
	}
}

func TestFinishWithinFailsASlowRun(t *testing.T) {
	for name, test := range map[string]struct {
		work func(context.Context) error
		want string
	}{
		"it returns the context's error": {
			work: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
			want: context.DeadlineExceeded.Error(),
		},
		"it returns nil when canceled": {
			work: func(ctx context.Context) error { <-ctx.Done(); return nil },
			want: "did not finish within 5m",
		},
		"it ignores its context": {
			work: takes(5*time.Minute + time.Second),
			want: "did not finish within 5m",
		},
	} {
		withHourlyJob(t, name, func(t *testing.T, h *hourlyJob) {
			h.runOn(h.instance("b"), finishWithin(5*time.Minute, test.work))
			h.firstRun(finishWithin(5*time.Minute, test.work))
			advance(5*time.Minute + 2*time.Second)
			if run := h.inspect().Run; run == nil || !run.Failed || !strings.Contains(run.Result, test.want) {
				t.Errorf("got the run %+v, want a failure with %q", run, test.want)
			}
			mustCount(t, 1, "starts", h.read())
		})
	}
}

func TestTryLeadRepeatsAnOlderRun(t *testing.T) {
	withHourlyJob(t, "it records no run, and delays the next", func(t *testing.T, h *hourlyJob) {
		a := h.firstRun(fails)
		advance(50 * time.Minute)
		second := newCandidate(t, h.store, "second")
		must.Succeed(t, second.TryLead(t.Context(), succeeds))
		if run := h.inspect().LastRun(); !run.Failed || run.InstanceID != "a" {
			t.Errorf("got the last run %+v, want the failure of a", run)
		}
		must.Succeed(t, second.TryLead(t.Context(), takes(20*time.Minute)))
		advance(time.Minute)
		h.mustEqual(t, "a 01:00", "a 02:10")
		if err := a.TryLead(t.Context(), succeeds); !errors.Is(err, leaderelection.ErrAlreadyStarted) {
			t.Errorf("on the job's own Election, TryLead = %v, want ErrAlreadyStarted", err)
		}
	})
	withHourlyJob(t, "it is refused during a run", func(t *testing.T, h *hourlyJob) {
		h.firstRun(untilCanceled)
		err := newCandidate(t, h.store, "second").TryLead(t.Context(), succeeds)
		if _, isHeld := errors.AsType[*leaderelection.HeldError](err); !isHeld {
			t.Errorf("TryLead = %v, want a HeldError", err)
		}
	})
}
