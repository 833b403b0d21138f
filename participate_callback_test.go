package leaderelection_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// Tests of Stop, Shutdown and Resign when the caller is the election's own callback or work.

// givingUp has the methods that end a term, each with the cause that the work sees.
var givingUp = map[string]struct {
	call  func(*leaderelection.Election, context.Context) error
	cause error
}{
	"Stop":     {func(e *leaderelection.Election, _ context.Context) error { return e.Stop() }, leaderelection.ErrStopped},
	"Shutdown": {(*leaderelection.Election).Shutdown, leaderelection.ErrStopped},
	"Resign":   {(*leaderelection.Election).Resign, leaderelection.ErrResigned},
}

// userCode has the ways to make a candidate run f in a term, within an hour. A callback gets a
// context that is already canceled.
var userCode = map[string]func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate{
	"OnBecomeLeader": func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate {
		c := newCandidate(t, store, "a")
		c.OnBecomeLeader(func() { f(c, canceledContext()) })
		return c.start(t)
	},
	"a late OnBecomeLeader": func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate {
		c := newCandidate(t, store, "a").lead(t, untilCanceled).mustLead(t)
		c.OnBecomeLeader(func() { f(c, canceledContext()) })
		return c
	},
	"OnLoseLeadership": func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate {
		c := newCandidate(t, store, "a")
		c.OnLoseLeadership(func() { f(c, canceledContext()) })
		return c.lead(t, func(context.Context) error { time.Sleep(time.Minute); return nil })
	},
	"Lead": func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate {
		c := newCandidate(t, store, "a")
		return c.lead(t, func(ctx context.Context) error { f(c, ctx); return nil })
	},
	"Once": func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate {
		c := newCandidate(t, store, "a")
		return c.once(t, func(ctx context.Context) error { f(c, ctx); return nil })
	},
	"RunNow beside RunSchedule": func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate {
		c := newCandidate(t, store, "a", leaderelection.WithSchedule(onTheHour{}))
		c.run(t, func(ctx context.Context) error { return c.RunSchedule(ctx, succeeds) })
		advance(time.Minute)
		go func() { _, _ = c.RunNow(t.Context(), func(ctx context.Context) error { f(c, ctx); return nil }) }()
		return c
	},
	"RunSchedule": func(t *testing.T, store *memstore.Store, f func(*candidate, context.Context)) *candidate {
		c := newCandidate(t, store, "a", leaderelection.WithSchedule(onTheHour{}))
		return c.run(t, func(ctx context.Context) error {
			return c.RunSchedule(ctx, func(ctx context.Context) error { f(c, ctx); return nil })
		})
	},
}

func canceledContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestF29GivingUpFromACallbackOrWork(t *testing.T) {
	const cleanup = 2 * ttl // the lease must be renewed in the meantime
	for method, giveUp := range givingUp {
		for place, start := range userCode {
			inFakeTime(t, method+" in "+place, func(t *testing.T) {
				var want error
				if method == "Resign" && place == "OnLoseLeadership" {
					want = leaderelection.ErrNotLeader
				}
				store, called := memstore.New(), make(chan struct{})
				a := start(t, store, func(a *candidate, ctx context.Context) {
					isWork := ctx.Err() == nil
					mustFinishWithin(t, 0, func() {
						if err := giveUp.call(a.Election, ctx); !errors.Is(err, want) || a.IsLeader() {
							t.Errorf("got %v and IsLeader %t, want %v and false", err, a.IsLeader(), want)
						}
					})
					if cause := context.Cause(ctx); isWork && !errors.Is(cause, giveUp.cause) {
						t.Errorf("got the cause %v, want %v", cause, giveUp.cause)
					}
					close(called)
					time.Sleep(cleanup)
				})
				<-called
				b := a.rival(t, "b").start(t)

				// The lease is released when the caller returns, and no earlier.
				advance(cleanup - time.Millisecond)
				mustBeHeldBy(t, store, "a")
				advance(retry + time.Second) // work that returned has a backoff
				b.mustLead(t)

				switch {
				case method == "Resign":
					if a.returned() {
						t.Errorf("the candidacy returned %v, want it to continue", a.err)
					}
				case place == "Once":
					a.mustReturn(t, leaderelection.ErrStopped)
				default:
					a.mustReturn(t, nil)
				}
				a.mustStop(t)
			})
		}
	}
}

func TestF29GivingUpFromAnotherGoroutineWaits(t *testing.T) {
	callers := map[string]func(*testing.T, func()){
		"a goroutine that it started": func(_ *testing.T, call func()) { go call() },
		"another election's callback": func(t *testing.T, call func()) {
			other := newCandidate(t, memstore.New(), "other")
			other.OnBecomeLeader(call)
			go func() { _ = other.Start(t.Context()) }()
		},
	}
	for method, giveUp := range givingUp {
		for caller, callFrom := range callers {
			for _, place := range []string{"OnBecomeLeader", "Lead"} {
				inFakeTime(t, method+" during "+place+" from "+caller, func(t *testing.T) {
					var calls recorder
					result := make(chan error)
					a := userCode[place](t, memstore.New(), func(a *candidate, _ context.Context) {
						callFrom(t, func() { result <- giveUp.call(a.Election, t.Context()) })
						time.Sleep(ttl)
						calls.add("returned")
					})
					must.Be(t, <-result, nil)
					calls.mustEqual(t, "returned")
					mustBeHeldBy(t, a.link.store, "")
				})
			}
		}
	}
}

// A leader whose setup has failed must not start its work in the next callback.
func TestF29GivingUpSkipsTheRemainingCallbacks(t *testing.T) {
	for method, giveUp := range givingUp {
		inFakeTime(t, method, func(t *testing.T) {
			for range 100 { // the callbacks' goroutine races with the handover
				var calls recorder
				c := newCandidate(t, memstore.New(), "a")
				c.OnBecomeLeader(func() { _ = giveUp.call(c.Election, t.Context()); calls.add("setup") })
				c.OnBecomeLeader(calls.callback("start"))
				c.OnLoseLeadership(calls.callback("stop"))
				c.start(t).mustStop(t)
				calls.mustEqual(t, "setup", "stop")
			}
		})
	}
}

// If the setup fails on every instance, the lease must not pass between them in a tight loop.
func TestF29ResigningInEveryTermBacksOff(t *testing.T) {
	for place, start := range map[string]func(t *testing.T, c *candidate, resign func()){
		"OnBecomeLeader": func(t *testing.T, c *candidate, resign func()) { c.OnBecomeLeader(resign); c.start(t) },
		"Lead": func(t *testing.T, c *candidate, resign func()) {
			c.lead(t, func(context.Context) error { resign(); return nil })
		},
		"Once": func(t *testing.T, c *candidate, resign func()) {
			c.once(t, func(context.Context) error { resign(); return nil })
		},
	} {
		inFakeTime(t, place, func(t *testing.T) {
			var terms journal[int64]
			store := memstore.New()
			for _, id := range []string{"a", "b", "c"} {
				c := newCandidate(t, store, id)
				start(t, c, func() {
					time.Sleep(10 * time.Millisecond)
					terms.add(c.Term())
					_ = c.Resign(t.Context())
				})
			}
			// The delay doubles, so terms start after 0, 1, 3 and 7 times RetryInterval.
			advance(10 * retry)
			mustCount(t, 4, "terms", terms.read())
		})
	}
}

func TestF29StopFromEveryPlaceAtOnce(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		var results journal[error]
		stopTwice := func() { results.add(errors.Join(c.Stop(), c.Stop())) }
		c.OnBecomeLeader(func() { time.Sleep(time.Second); stopTwice() })
		c.OnLoseLeadership(stopTwice)
		c.lead(t, func(context.Context) error { time.Sleep(time.Second); stopTwice(); return nil })
		time.Sleep(time.Second)
		mustFinishWithin(t, 0, stopTwice)
		mustCount(t, 4, "results", results.read())
		must.Succeed(t, errors.Join(results.read()...))
		c.mustReturn(t, nil)
		mustBeHeldBy(t, c.link.store, "")
	})
}

func TestF29StopInACallbackDoesNotWaitForTheStore(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		c.link.inject(c.link.hung, allOperations...)
		c.advanceToRenewal()
		stopped := make(chan error)
		c.OnBecomeLeader(func() { stopped <- c.Stop() })
		mustFinishWithin(t, 0, func() { must.Be(t, <-stopped, nil) })
		c.mustReturn(t, nil)
	})
}

func TestF29StopInOnLoseLeadershipAfterALostLease(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		stopped := make(chan error, 1)
		c.OnLoseLeadership(func() { stopped <- c.Stop() })
		c.cutOffFor(ttl)
		mustFinishWithin(t, ttl, func() { c.mustReturn(t, nil) })
		must.Be(t, <-stopped, nil)
	})
}

func TestF29StopInACallbackAfterTheDrainTimeout(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		stopped := make(chan error)
		c.OnLoseLeadership(func() { time.Sleep(2 * drain); stopped <- c.Stop() })
		c.cancel()
		c.mustReturn(t, leaderelection.ErrDrainTimeout)
		must.Be(t, <-stopped, nil)
		c.start(t).mustReturn(t, leaderelection.ErrStopped)
	})
}

// The lease was left to expire, so Stop must report the timeout even if the work has returned since.
func TestF29StopReportsWorkThatReturnsJustAfterTheDrainTimeout(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		c.link.inject(c.link.hung, announce) // delays the return of Lead by a second
		c.lead(t, slowToStop(t, drain+time.Second/2)).mustLead(t)
		must.Be(t, c.Stop(), leaderelection.ErrDrainTimeout)
	})
}

func TestF29JobThatGivesUpIsInterrupted(t *testing.T) {
	for name, test := range map[string]struct {
		method       string
		result, want error
		backoff      time.Duration
	}{
		"Stop and nil":        {"Stop", nil, leaderelection.ErrStopped, 0},
		"Stop and an error":   {"Stop", errBroken, errBroken, 0},
		"Resign and nil":      {"Resign", nil, nil, retry + retry/8}, // Once waits for the other instance's run
		"Resign and an error": {"Resign", errBroken, nil, retry + retry/8},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			a := newCandidate(t, memstore.New(), "a")
			a.once(t, func(ctx context.Context) error {
				return errors.Join(givingUp[test.method].call(a.Election, ctx), test.result)
			})
			mustFinishWithin(t, test.backoff, func() { mustRun(t, a.rival(t, "b")) })
			a.mustReturn(t, test.want)
		})
	}
}

func TestF29StopInOnLoseLeadershipKeepsAFinishedRun(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.OnLoseLeadership(func() { _ = a.Stop() })
		mustRun(t, a)
		run, err := a.rival(t, "b").Once(t.Context(), time.Hour, untilCanceled)
		if err != nil || run.InstanceID != "a" {
			t.Errorf("Once = %+v, %v, want the run of a", run, err)
		}
	})
}

func TestF29StopInACallbackKeepsAnAcquiredLeaseUntilRelease(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		term, err := leaderelection.Acquire(t.Context(), c.Election)
		must.Succeed(t, err)
		stopped := make(chan error)
		c.OnBecomeLeader(func() { stopped <- c.Stop() })
		must.Be(t, <-stopped, nil)
		must.Be(t, context.Cause(term.Context()), leaderelection.ErrStopped)
		synctest.Wait()
		mustBeHeldBy(t, c.link.store, "a")
		must.Succeed(t, term.Release())
		mustBeHeldBy(t, c.link.store, "")
	})
}
