package leaderelection_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// These tests are about work and callbacks that are still running when their call returns.

// outlivingWork starts a program, and cancels its call, which returns while the work is running.
func outlivingWork(t *testing.T, name string) *slowProgram {
	t.Helper()
	a := startSlowProgram(t, programs[name])
	a.cancel()
	a.mustReturn(t, leaderelection.ErrDrainTimeout)
	return a
}

func TestF31LaterCallSaysWhyItWaits(t *testing.T) {
	for first, second := range map[string]string{"Lead": "Lead", "Once": "Once", "RunSchedule": "RunNow"} {
		inFakeTime(t, second+" after "+first, func(t *testing.T) {
			a := outlivingWork(t, first)
			earlierEvents := len(a.events.of(leaderelection.Draining))
			var log recorder
			a.candidate.run(t, func(ctx context.Context) error {
				return programs[second].run(ctx, a.candidate, func(ctx context.Context) error {
					log.add("work")
					return untilCanceled(ctx)
				})
			})
			advance(6*ttl + retry)
			log.mustEqual(t)
			mustCount(t, 1, "warnings", a.logs.containing(slog.LevelWarn, "not campaigning until they return"))
			mustCount(t, 6, "Draining events", a.events.of(leaderelection.Draining)[earlierEvents:])

			a.finish()
			advance(2 * retry)
			log.mustEqual(t, "work")
		})
	}
}

func TestF31LaterCallsDoNotClaimThatTheWorkHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := outlivingWork(t, "Lead")
		if _, isHeld := errors.AsType[*leaderelection.HeldError](a.TryLead(t.Context(), briefJob)); !isHeld {
			t.Error("TryLead returned no HeldError, want one")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		must.Be(t, a.Start(ctx), leaderelection.ErrDrainTimeout)
		must.Be(t, a.Stop(), leaderelection.ErrDrainTimeout)
		mustBeHeldBy(t, a.link.store, "a")

		a.finish()
		advance(0)
		a.mustStop(t)
		mustBeHeldBy(t, a.link.store, "")
	})
}

func TestTryLeadWaitsForTheReleaseOfAnEarlierCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := outlivingWork(t, "Lead")
		a.link.injectOnce(release, late(time.Second))
		a.finish()
		advance(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		must.Be(t, a.TryLead(ctx, briefJob), context.DeadlineExceeded)
		must.Succeed(t, a.TryLead(t.Context(), briefJob))
	})
}

// Observers take a renewal for a sign that the instance participates.
func TestRenewalAfterTheCallIsNotObserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := outlivingWork(t, "Lead")
		observed := len(a.events.of(leaderelection.Renewed))
		advance(time.Minute)
		mustBeHeldBy(t, a.link.store, "a")
		mustCount(t, observed, "Renewed events", a.events.of(leaderelection.Renewed))
	})
}

func TestCanceledCallDoesNotBidBesideRunNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startSlowProgram(t, programs["RunNow"])
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var watches atomic.Int32
		a.link.notifications = func(context.Context, string, string) <-chan contract.Notification {
			watches.Add(1)
			return nil
		}
		_, err := a.Once(ctx, leaderelection.PerSchedule, briefJob)
		must.Be(t, err, context.DeadlineExceeded)
		if watches.Load() > 0 {
			t.Error("Once has started to participate, want it to wait for RunNow")
		}
	})
}

func TestLossAfterTheCallEndsTheRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := outlivingWork(t, "Lead")
		a.depose(t)
		renewals := len(a.link.sent(renew))
		advance(time.Minute)
		mustCount(t, 1, "renewals", a.link.sent(renew)[renewals:])
		mustCount(t, 1, "reports of the deposal", a.link.sent(reportDeposed))
		mustCount(t, 1, "warnings", a.logs.containing(slog.LevelWarn, "lease was lost while the work was still stopping"))
	})
}

func TestFailureAfterTheCallIsLogged(t *testing.T) {
	for _, name := range []string{"Lead", "TryLead", "Once"} {
		inFakeTime(t, name, func(t *testing.T) {
			a := newCandidate(t, memstore.New(), "a")
			a.run(t, func(ctx context.Context) error { return programs[name].run(ctx, a, after(2*drain, true, errBroken)) })
			must.Be(t, a.Stop(), leaderelection.ErrDrainTimeout)
			advance(2 * drain)
			mustCount(t, 1, "warnings", a.logs.containing(slog.LevelWarn, "work returned an error"))
		})
	}
}

func TestF31OnceWaitsForWorkThatRunNowAbandons(t *testing.T) {
	for name, losesLease := range map[string]bool{"lost lease": true, "kept lease": false} {
		inFakeTime(t, name, func(t *testing.T) {
			a := startSlowProgram(t, programs["RunNow"])
			var log recorder
			waiting, cancel := context.WithCancel(t.Context())
			result := make(chan error)
			go func() {
				_, err := a.Once(waiting, leaderelection.PerSchedule, func(context.Context) error { log.add("run"); return nil })
				result <- err
			}()
			advance(time.Second) // it waits for RunNow
			if losesLease {
				a.depose(t)
			}
			a.cancel()
			a.mustReturn(t, leaderelection.ErrDrainTimeout)
			advance(time.Minute)
			log.mustEqual(t)
			cancel()
			must.Be(t, <-result, leaderelection.ErrDrainTimeout)
		})
	}
}

func TestFinishedJobIsRecordedAfterTheCall(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.OnLoseLeadership(func() { time.Sleep(2 * drain) })
		a.once(t, func(context.Context) error { return errBroken })
		advance(time.Second)
		must.Be(t, a.Stop(), leaderelection.ErrDrainTimeout)
		run, err := a.rival(t, "b").Once(t.Context(), time.Hour, briefJob)
		if !errors.Is(err, leaderelection.ErrRunFailed) || run.Here {
			t.Errorf("Once = %+v, %v; want the failed run of a", run, err)
		}
		mustCount(t, 1, "errors", a.logs.containing(slog.LevelError, "job failed"))
	})
}

// A program may exit as soon as the call returns, so a result that is known by then must be in the
// log. The test repeats, because a goroutine that logs the result can also be in time.
func TestKnownResultIsLoggedBeforeTheReturn(t *testing.T) {
	for name, message := range map[string]string{"Once": "job failed", "TryLead": "work returned an error"} {
		inFakeTime(t, name, func(t *testing.T) {
			for range 20 {
				a := newCandidate(t, memstore.New(), "a", leaderelection.WithReturnOnDrainTimeout())
				a.OnLoseLeadership(func() { time.Sleep(2 * drain) })
				err := programs[name].run(t.Context(), a, after(time.Second, false, errBroken))
				logged := slices.Concat(a.logs.containing(slog.LevelWarn, message), a.logs.containing(slog.LevelError, message))
				must.Be(t, err, leaderelection.ErrDrainTimeout)
				mustCount(t, 1, "reports of the failure", logged)
				advance(2 * drain)
			}
		})
	}
}
