package leaderelection_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// mustRun ends the test unless c gets to run a job of each hour, which succeeds.
func mustRun(t *testing.T, c *candidate) {
	t.Helper()
	ran := false
	run, err := c.Once(t.Context(), time.Hour, func(context.Context) error { ran = true; return nil })
	if err != nil || !ran || !run.Here || run.InstanceID != c.GetInstanceID() {
		t.Fatalf("%s has run it: %t; Once = %+v, %v", c.GetInstanceID(), ran, run, err)
	}
}

// Three crontabs, whose clocks differ, each day: one run. A day of 24 minutes has few heartbeats.
func TestOnceRunsAJobOnceADay(t *testing.T) {
	const hour = time.Minute
	for _, takes := range []time.Duration{0, time.Millisecond, 3 * time.Second, 13 * hour} {
		inFakeTime(t, takes.String(), func(t *testing.T) {
			store := memstore.New()
			var runs atomic.Int32
			var machines [3]*leaderelection.Election
			for i := range machines {
				machines[i] = newCandidate(t, store, fmt.Sprint("vm-", i)).Election
			}
			for day := range 3 {
				var round sync.WaitGroup
				for i, machine := range machines {
					round.Go(func() {
						time.Sleep(time.Duration((i+day)%3) * 5 * time.Second) // its clock is wrong
						run, err := machine.Once(t.Context(), 12*hour, func(context.Context) error {
							runs.Add(1)
							time.Sleep(takes)
							return nil
						})
						if err != nil || run.InstanceID == "" || run.Failed || run.Here != (run.InstanceID == machine.GetInstanceID()) {
							t.Errorf("Once = %+v, %v, want a successful run that is local only to the instance that ran it", run, err)
						}
						if took := run.Ended.Sub(run.Began); took < takes || took > takes+time.Second {
							t.Errorf("it says that the run took %v, not %v", took, takes)
						}
					})
				}
				round.Wait()
				if n := int(runs.Load()); n != day+1 {
					t.Fatalf("%d runs by day %d", n, day+1)
				}
				time.Sleep(24*hour - takes)
			}
		})
	}
}

// Who dies in the middle has not done it: another does.
func TestOnceIsTakenOver(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.once(t, untilCancelled).mustLead(t) // which returns nil, and that says nothing: it was told to stop
		a.crash()
		mustRun(t, a.rival(t, "b"))
		a.cancel()
		a.mustReturn(t, context.Canceled)
	})
}

func TestOnceOfAFailure(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		b := a.rival(t, "b")
		persistent := a.rival(t, "persistent", leaderelection.WithRetryFailed())
		broken := errors.New("no printer")
		if run, err := a.Once(t.Context(), time.Hour, func(context.Context) error { return broken }); !errors.Is(err, broken) || !run.Here || !run.Failed {
			t.Errorf("a: Once = %+v, %v, want a failed local run and the job's error", run, err)
		}
		never := func(context.Context) error { t.Error("a failed run counts"); return nil }
		if run, err := b.Once(t.Context(), time.Hour, never); err != nil || run.Here || !run.Failed || run.Result != "no printer" || run.InstanceID != "a" {
			t.Errorf("b: Once = %+v, %v, want the failed run by a and its result", run, err)
		}
		panics := func(context.Context) error { panic("again") }
		if run, err := persistent.Once(t.Context(), time.Hour, panics); !run.Here || err == nil || strings.Contains(run.Result, "\n") {
			t.Errorf("the third: %+v, %v", run, err)
		}
		mustRun(t, persistent)
	})
}

// One night, the work is stopped, takes longer than the drain timeout, and then fails. That is no
// reason to leave out the next night's run (F29).
func TestOnceAfterWorkThatFailedLate(t *testing.T) {
	for what, fail := range map[string]func() error{"error": func() error { return errBroken }, "panic": func() error { panic(errBroken) }} {
		inFakeTime(t, what, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			for range 20 { // what is ready at once is taken at random
				ctx, stop := context.WithTimeout(t.Context(), time.Minute)
				_, err := c.Once(ctx, time.Hour, func(ctx context.Context) error {
					<-ctx.Done()
					time.Sleep(drain + time.Hour)
					return fail()
				})
				stop()
				must.Be(t, err, leaderelection.ErrDrainTimeout)
				time.Sleep(12 * time.Hour)
				mustRun(t, c)
				time.Sleep(12 * time.Hour)
			}
		})
	}
}

// Nobody sees a job that can't begin, unless the store keeps that.
func TestRunThatCouldNotStartIsRecorded(t *testing.T) {
	for name, test := range map[string]struct {
		work   func(ctx context.Context, stop func()) error
		result string
	}{
		"it can't be done here": {func(context.Context, func()) error { return leaderelection.ErrResigned }, "it could not run here"},
		"it is stopped":         {func(ctx context.Context, stop func()) error { stop(); <-ctx.Done(); return nil }, "stopped"},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			store := memstore.New()
			a, b := newCandidate(t, store, "a"), newCandidate(t, store, "b")
			lastRun := func() contract.Run {
				state, err := store.Read(t.Context(), contract.Candidate{Key: leaderelection.DefaultRedisKeyName})
				if last := state.LastRun(); err == nil && last != nil {
					return *last
				}
				t.Fatalf("the store knows of no run: %+v, %v", state, err)
				return contract.Run{}
			}
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			if run, err := a.Once(ctx, time.Hour, func(ctx context.Context) error { return test.work(ctx, stop) }); err == nil {
				t.Fatalf("a has run it: %+v", run)
			}
			if last := lastRun(); !last.Failed || last.InstanceID != "a" || last.Result != test.result || last.Per != time.Hour {
				t.Errorf("the last run is %+v", last)
			}
			if undone := a.events.of(leaderelection.JobUndone); len(undone) != 1 || !undone[0].Run.Failed || undone[0].Run.Result != test.result {
				t.Errorf("a has reported %+v", undone)
			}
			mustRun(t, b)
			if last := lastRun(); last.Failed || last.InstanceID != "b" {
				t.Errorf("after b, the last run is %+v", last)
			}
		})
	}
}

// channelCtx is a ctx whose end package context passes on by a goroutine, and so a little later.
type channelCtx struct {
	context.Context
	ended chan struct{}
}

func (c channelCtx) Done() <-chan struct{} { return c.ended }

func (c channelCtx) Err() error {
	select {
	case <-c.ended:
		return context.Canceled
	default:
		return nil
	}
}

// Work may look at the caller's ctx, which ends before its own.
func TestOnceIsNotDoneWhereWorkSawTheCallersCtxEndFirst(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			caller := channelCtx{t.Context(), make(chan struct{})}
			a := newCandidate(t, memstore.New(), "a")
			_, err := a.Once(caller, time.Hour, func(context.Context) error {
				close(caller.ended)
				return caller.Err()
			})
			must.Be(t, err, context.Canceled)
			mustRun(t, a.rival(t, "b"))
		})
	}
}

// The same for Lead: a real error is returned, however little before the end is noticed.
func TestLeadReturnsTheErrorOfWorkThatSawTheCallersCtxEndFirst(t *testing.T) {
	broken := errors.New("flush failed")
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			caller := channelCtx{t.Context(), make(chan struct{})}
			err := newCandidate(t, memstore.New(), "a").Lead(caller, func(context.Context) error {
				close(caller.ended)
				return broken
			})
			must.Be(t, err, broken)
		})
	}
}

// Only a second kill in a row ends the tries. leader once says what was one.
func TestAJobThatIsKilledHasOneMoreTry(t *testing.T) {
	killed := errors.Join(leaderelection.ErrResigned, hooks.ErrKilled)
	asNewcomer(t, func(t *testing.T, a *candidate) {
		ends := []error{leaderelection.ErrResigned, killed, leaderelection.ErrResigned, killed, killed}
		run, err := a.Once(t.Context(), time.Hour, func(context.Context) error { end := ends[0]; ends = ends[1:]; return end })
		if !errors.Is(err, hooks.ErrKilled) || !run.Failed || len(ends) > 0 {
			t.Errorf("%+v, %v, with %d tries left", run, err, len(ends))
		}
	})
}

func TestOnceReportsThatItsRunMayBeUnrecorded(t *testing.T) {
	for _, isCutOff := range []bool{false, true} {
		asNewcomer(t, func(t *testing.T, a *candidate) {
			run, err := a.Once(t.Context(), time.Hour, func(context.Context) error {
				if isCutOff {
					a.crash()
				}
				return nil
			})
			if told := len(a.events.of(leaderelection.JobDone)) == 1; err != nil || !run.Here || run.Unnoted != isCutOff || told == isCutOff {
				t.Errorf("cut off: %t; %+v, %v, %v", isCutOff, run, err, a.events.kinds())
			}
		})
	}
}

func TestOnceRejectsInvalidArguments(t *testing.T) {
	election := newCandidate(t, memstore.New(), "a")
	if _, err := election.Once(t.Context(), time.Hour, nil); err == nil {
		t.Error("no work is accepted")
	}
	_, err := election.Once(t.Context(), 100*365*24*time.Hour, func(context.Context) error { return nil })
	mustSay(t, err, "ten years")
	_, err = election.Once(t.Context(), 0, func(context.Context) error { return nil })
	mustSay(t, err, "a positive duration")
	ended, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("deploying"))
	if run, err := election.Once(ended, time.Hour, func(context.Context) error { return nil }); err == nil || err.Error() != "deploying" {
		t.Errorf("with a ctx that has ended: %+v, %v", run, err)
	}
}

type ownError struct{ text string }

func (e *ownError) Error() string { return e.text }

// The classic mistake: an error that is a nil pointer. To ask for its text panics.
func TestOnceSurvivesANilPointerAsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run, err := newCandidate(t, memstore.New(), "a").Once(t.Context(), time.Hour, func(context.Context) error {
			var none *ownError
			return none
		})
		if panicked := (*leaderelection.PanicError)(nil); !errors.As(err, &panicked) || !run.Failed {
			t.Errorf("Once = %+v, %v, want a failed run and a PanicError", run, err)
		}
	})
}

// For the race detector: the drain timeout may end just when work returns.
func TestOnceReadsNothingThatWorkStillWrites(t *testing.T) {
	for range 1000 {
		election, err := leaderelection.New(memstore.New(), nil, quiet, leaderelection.WithDrainTimeout(1))
		must.Succeed(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		_, err = election.Once(ctx, time.Hour, func(context.Context) error {
			go cancel()
			return nil
		})
		if err != nil && !errors.Is(err, leaderelection.ErrDrainTimeout) && !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
}
