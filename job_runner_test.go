package leaderelection_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/bidqueue"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// timeless is a store that leaves State.Now zero, as a third party's may.
type timeless struct{ contract.Store }

func (s timeless) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	state, err := s.Store.Acquire(ctx, bid)
	state.Now = time.Time{}
	return state, err
}

func TestWaitingCallAcceptsASlowRunOnAStoreThatReportsNoTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		newCandidate(t, store, "a").once(t, func(context.Context) error {
			time.Sleep(2 * time.Hour)
			return nil
		})
		b, err := leaderelection.New(timeless{store}, nil, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(t, err)
		mustSkip(t, &candidate{Election: b}, time.Hour)
	})
}

// shareOneCPU makes each of the link's calls wait for all earlier ones, as under a shortage of CPU time.
// A canceled call takes its time too.
func (l *link) shareOneCPU(takes time.Duration) {
	cpu := make(chan struct{}, 1)
	l.inject(func(ctx context.Context, execute func()) error {
		l.waitsForCPU.Add(1)
		cpu <- struct{}{}
		l.waitsForCPU.Add(-1)
		defer func() { <-cpu }()
		time.Sleep(takes)
		if ctx.Err() == nil {
			execute()
		}
		return ctx.Err()
	}, allOperations...)
}

// RunnableGoroutines implements bidqueue.RunnableSource.
func (l *link) RunnableGoroutines() int { return int(l.waitsForCPU.Load()) }

// runBurst starts the given number of jobs together, and returns how long they took.
func runBurst(t *testing.T, store contract.Store, jobs int) time.Duration {
	t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var runs atomic.Int32
	var calls sync.WaitGroup
	quiet := leaderelection.WithLogger(slog.New(slog.DiscardHandler))
	for job := range jobs {
		election, err := leaderelection.New(store, leaderelection.NewConfig(fmt.Sprint("job-", job)), quiet)
		must.Succeed(t, err)
		calls.Go(func() {
			_, _ = election.Once(ctx, time.Hour, func(context.Context) error { runs.Add(1); return nil })
		})
	}
	calls.Wait()
	if got := int(runs.Load()); got != jobs {
		t.Errorf("got %d runs, want %d", got, jobs)
	}
	return time.Since(began)
}

// fillQueue makes further bids for jobs on l wait, until leave is called.
func fillQueue(t *testing.T, l *link) (leave func()) {
	l.waitsForCPU.Add(1_000_000)
	turns := make([]*bidqueue.Turn, 0, bidqueue.Limit)
	for range bidqueue.Limit {
		turns = append(turns, bidqueue.Join(l, false))
	}
	leave = sync.OnceFunc(func() {
		for _, turn := range turns {
			turn.End()
		}
	})
	t.Cleanup(leave)
	return leave
}

func TestOverloadMakesJobsLateAndCostsNoFurtherBids(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jobs = 1000
		overloaded := newLink(t, memstore.New())
		overloaded.shareOneCPU(5 * time.Millisecond)
		runBurst(t, overloaded, jobs)
		if bids := len(overloaded.sent(acquire)); bids != jobs {
			t.Errorf("got %d bids, want %d", bids, jobs)
		}
		advance(time.Minute)
	})
}

func TestBurstOnADistantStoreIsNotLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 50 * time.Millisecond
		distant := newLink(t, memstore.New())
		distant.inject(late(roundTrip), acquire)
		if took := runBurst(t, distant, 1000); took >= 2*roundTrip {
			t.Errorf("the jobs took %v, want less than two round trips of %v", took, roundTrip)
		}
	})
}

func TestProgramsOwnLoadDoesNotHoldUpJobsBehindWaitingBids(t *testing.T) {
	for name, test := range map[string]struct {
		fault fault
		limit time.Duration
	}{
		"distant store": {fault: late(2 * time.Second), limit: 3 * time.Second},
		"outage":        {fault: blackHole, limit: ttl + 2*heartbeat},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			store := newLink(t, memstore.New())
			store.waitsForCPU.Store(2)
			store.inject(test.fault, acquire, read)
			healing := time.AfterFunc(ttl, store.heal)
			defer healing.Stop()
			if took := runBurst(t, store, 1000); took > test.limit {
				t.Errorf("the jobs took %v, want at most %v", took, test.limit)
			}
		})
	}
}

func TestLastingOverloadIsLoggedAndStarvesNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jobs = 6 * bidqueue.Limit
		overloaded := newLink(t, memstore.New())
		overloaded.shareOneCPU(480 * time.Millisecond / bidqueue.Limit) // less than half of the jobs run in each period
		logs := &logRecorder{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var hasRun [jobs]atomic.Bool
		var calls sync.WaitGroup
		for job := range jobs {
			election, err := leaderelection.New(overloaded, leaderelection.NewConfig(fmt.Sprint("job-", job)),
				leaderelection.WithLogger(logs.logger()), leaderelection.WithSchedule(crontab.Every(5*time.Second)))
			must.Succeed(t, err)
			calls.Go(func() {
				must.Succeed(t, election.RunSchedule(ctx, func(context.Context) error { hasRun[job].Store(true); return nil }))
			})
		}
		calls.Wait()
		for job := range jobs {
			if !hasRun[job].Load() {
				t.Errorf("job %d has never run", job)
			}
		}
		if len(logs.containing(slog.LevelWarn, "short of CPU time")) == 0 {
			t.Error("got no warning about the shortage, want some")
		}
		advance(time.Minute)
	})
}

func TestOnlyBidsForJobsOfTheSameStoreWait(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.once(t, func(context.Context) error { time.Sleep(2 * ttl); return nil })
		fillQueue(t, a.link)
		advance(2*ttl + time.Second)
		a.mustReturn(t, nil) // after its renewals and the record of its run
		mustSkip(t, a.rival(t, "b"), time.Hour)

		a.once(t, briefJob)
		advance(time.Second)
		mustCount(t, 1, "bids", a.link.sent(acquire))
		a.cancel()
		a.mustReturn(t, context.Canceled)
		a.start(t).mustLead(t)
	})
}

func TestLeaseCountsFromTheEndOfTheWait(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		leave := fillQueue(t, a.link)
		a.once(t, untilCanceled)
		advance(2 * ttl)
		leave()
		advance(0)
		if left := a.LeaseRemaining(); left != trustWindow {
			t.Errorf("LeaseRemaining = %v, want %v", left, trustWindow)
		}
		mustCount(t, 0, "failed attempts", a.events.of(leaderelection.AttemptFailed))
	})
}

func TestWaiterThatWasQueuedThroughAnOutageLetsTheRunBeRecorded(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.once(t, func(context.Context) error { time.Sleep(retry); return nil })
		var log recorder
		b := a.rival(t, "b").once(t, func(context.Context) error { log.add("repeated"); return nil })
		leave := fillQueue(t, b.link)
		a.cutOffFor(2 * ttl)
		advance(2*ttl - time.Millisecond)
		leave()
		b.mustReturn(t, nil)
		log.mustEqual(t)
	})
}

// Otherwise one long wait would cause the next, and the queue would stay slow after an outage.
func TestWaiterDoesNotHoldItsTurnWhileTheLeaseIsHeld(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.once(t, untilCanceled)
		b := a.rival(t, "b").once(t, briefJob)
		leave := fillQueue(t, b.link)
		advance(ttl)
		leave()
		advance(0)
		mustCount(t, 2, "bids", b.link.sent(acquire))
	})
}

func TestOnlyALongWaitForATurnIsLogged(t *testing.T) {
	for name, test := range map[string]struct {
		waits    time.Duration // until the period ends
		stops    bool
		warnings int
	}{
		"long wait":  {waits: heartbeat, warnings: 1},
		"short wait": {waits: heartbeat - 1},
		"shutdown":   {waits: heartbeat, stops: true},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			schedule := crontab.Every(test.waits)
			a := newCandidate(t, memstore.New(), "a", leaderelection.WithSchedule(schedule))
			a.run(t, func(ctx context.Context) error { return a.RunSchedule(ctx, briefJob) })
			advance(0)
			leave := fillQueue(t, a.link)
			advance(time.Until(schedule.Next(time.Now())) + test.waits)
			if test.stops {
				a.cancel()
			}
			leave()
			advance(time.Second)
			mustCount(t, test.warnings, "warnings", a.logs.containing(slog.LevelWarn, "short of CPU time"))
		})
	}
}

func TestTimeBeforeTheStartOfRunScheduleIsNotReportedAsMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newCandidate(t, memstore.New(), "a", hourly...)
		advance(time.Hour - heartbeat)
		leave := fillQueue(t, a.link)
		var log recorder
		a.run(t, func(ctx context.Context) error {
			return a.RunSchedule(ctx, func(context.Context) error { log.add("ran"); return nil })
		})
		advance(heartbeat)
		leave()
		advance(time.Second)
		mustCount(t, 0, "warnings", a.logs.containing(slog.LevelWarn, "short of CPU time"))
		log.mustEqual(t, "ran")
	})
}

func TestLateGrantIsUsedWhileTheNextBidWaits(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.link.injectOnce(acquire, slow(heartbeat+time.Second, 0))
		a.once(t, untilCanceled)
		fillQueue(t, a.link)
		advance(heartbeat + time.Second)
		a.mustLead(t)
		mustCount(t, 1, "bids", a.link.sent(acquire))
	})
}

func TestJobWhoseGrantCameTooLateGoesFirstInTheNextPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period = 2 * time.Second
		a := newCandidate(t, memstore.New(), "a", leaderelection.WithSchedule(crontab.Every(period)))
		var log recorder
		a.run(t, func(ctx context.Context) error {
			return a.RunSchedule(ctx, func(context.Context) error { log.add("ran"); return nil })
		})
		advance(period / 2)
		a.link.injectOnce(acquire, slow(0, period+period/4))
		advance(period)
		other := bidqueue.Join(a.link, false)
		fillQueue(t, a.link) // one of these turns is still waiting when the job's next bid arrives
		advance(period)
		log.mustEqual(t)
		other.End()
		advance(0)
		log.mustEqual(t, "ran")
	})
}

// withSlowCallback runs test for each callback, and gives it a function that makes that callback of
// an instance last for the given time.
func withSlowCallback(t *testing.T, length time.Duration, test func(t *testing.T, h *hourlyJob, slowDown func(*candidate) *candidate)) {
	for name, register := range map[string]func(*candidate, func()){
		"OnBecomeLeader":   func(c *candidate, callback func()) { c.OnBecomeLeader(callback) },
		"OnLoseLeadership": func(c *candidate, callback func()) { c.OnLoseLeadership(callback) },
	} {
		withHourlyJob(t, name+" takes "+length.String(), func(t *testing.T, h *hourlyJob) {
			test(t, h, func(c *candidate) *candidate {
				register(c, func() { time.Sleep(length) })
				return c
			})
		})
	}
}

// After the drain timeout, the lease is left to expire. The first callback returns before that
// expiry, and the second after it.
const (
	beyondDrainTimeout = drain + time.Second
	beyondLease        = drain + 2*ttl
)

// briefJob is a job that lets OnBecomeLeader start. That callback is skipped if its term is over first.
func briefJob(context.Context) error {
	time.Sleep(time.Millisecond)
	return nil
}

func TestOnceRecordsARunAfterASlowCallback(t *testing.T) {
	for _, length := range []time.Duration{beyondDrainTimeout, beyondLease} {
		withSlowCallback(t, length, func(t *testing.T, h *hourlyJob, slowDown func(*candidate) *candidate) {
			run, err := slowDown(h.instance("a")).Once(t.Context(), leaderelection.PerSchedule, briefJob)
			if err != nil || !run.Here || run.Unnoted {
				t.Errorf("Once = %+v, %v, want a recorded run", run, err)
			}
			mustSkip(t, h.instance("b"), leaderelection.PerSchedule)
		})
	}
}

func TestRunScheduleRecordsARunAfterASlowCallback(t *testing.T) {
	withSlowCallback(t, beyondDrainTimeout, func(t *testing.T, h *hourlyJob, slowDown func(*candidate) *candidate) {
		for _, id := range []string{"a", "b", "c"} {
			h.runOn(slowDown(h.instance(id)), briefJob)
		}
		advance(90 * time.Minute)
		mustCount(t, 1, "starts", h.read())
	})
}

func TestRunNowRecordsARunAfterASlowCallback(t *testing.T) {
	for _, length := range []time.Duration{beyondDrainTimeout, beyondLease} {
		withSlowCallback(t, length, func(t *testing.T, h *hourlyJob, slowDown func(*candidate) *candidate) {
			run, err := slowDown(h.instance("a")).RunNow(t.Context(), briefJob)
			if err != nil || !run.Here || run.Unnoted {
				t.Errorf("RunNow = %+v, %v, want a recorded run", run, err)
			}
			if last := h.inspect().Run; last == nil || last.Term != run.Term {
				t.Errorf("got the last run %+v, want that of term %d", last, run.Term)
			}
		})
	}
}

// These are the cases that the comment of Once lists under "When a job runs again".
func TestSlowCallbackCanRepeatARun(t *testing.T) {
	withHourlyJob(t, "OnBecomeLeader", func(t *testing.T, h *hourlyJob) {
		a := h.instance("a")
		a.OnBecomeLeader(func() { time.Sleep(beyondLease) })
		h.runOn(a, briefJob)
		advance(time.Hour)
		h.runOn(h.instance("b"), succeeds)
		advance(5 * time.Minute)
		h.mustEqual(t, "a 01:00", "b 01:00")
	})
	for name, test := range map[string]struct {
		options        []leaderelection.Option
		work           func(context.Context) error
		timeout        time.Duration
		callbackPanics bool
		stops          bool
		isRecorded     bool // after the call has returned
	}{
		"a canceled context":       {work: succeeds, timeout: time.Second, isRecorded: true},
		"a panic":                  {work: succeeds, timeout: time.Hour, callbackPanics: true},
		"Stop":                     {work: succeeds, timeout: time.Hour, stops: true, isRecorded: true},
		"Progress":                 {work: reportsProgress, timeout: time.Hour},
		"WithReturnOnDrainTimeout": {work: succeeds, timeout: time.Hour, options: []leaderelection.Option{leaderelection.WithReturnOnDrainTimeout()}},
	} {
		withHourlyJob(t, name, func(t *testing.T, h *hourlyJob) {
			a := h.instance("a", test.options...)
			if test.callbackPanics {
				a.OnLoseLeadership(func() { panic("broken") })
			}
			a.OnLoseLeadership(func() { time.Sleep(beyondDrainTimeout) })
			if test.stops {
				time.AfterFunc(time.Second, func() { _ = a.Stop() })
			}
			ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
			defer cancel()
			_, err := a.Once(ctx, leaderelection.PerSchedule, test.work)
			advance(time.Minute)
			if last := h.inspect().Run; !errors.Is(err, leaderelection.ErrDrainTimeout) || (last != nil) != test.isRecorded {
				t.Errorf("got the error %v and the last run %+v, want ErrDrainTimeout; recorded = %t", err, last, test.isRecorded)
			}
		})
	}
}

// The job finishes, and the wall clock jumps during a slow callback. The release is sent before the
// store has confirmed or denied the lease, so only a read shows whether the run was recorded.
func TestF02OnceChecksItsRecordIfTheLeaseIsInDoubt(t *testing.T) {
	for name, wasSuspended := range map[string]bool{"the machine was suspended": true, "the clock was set ahead": false} {
		withHourlyJob(t, name, func(t *testing.T, h *hourlyJob) {
			a := h.instance("a")
			confirm := a.FreezeWork()
			a.OnLoseLeadership(func() {
				a.link.inject(blackHole, renew)
				a.clocks.Jump(0, 2*ttl)
				if wasSuspended {
					a.depose(t)
					a.rival(t, "b").once(t, untilCanceled)
				}
				confirm <- struct{}{}
				time.Sleep(time.Millisecond)
			})

			run, err := a.Once(t.Context(), leaderelection.PerSchedule, briefJob)

			if err != nil || !run.Here || run.Unnoted != wasSuspended {
				t.Errorf("Once = %+v, %v, want a run here with Unnoted = %v", run, err, wasSuspended)
			}
			if last := h.inspect().Run; (last == nil) != wasSuspended {
				t.Errorf("got the last run %+v, want one only if the lease was still held", last)
			}
			warnings := a.logs.containing(slog.LevelWarn, "may not have been recorded")
			if (len(warnings) > 0) != wasSuspended {
				t.Errorf("got the warnings %q, want one only if the store rejected the run", warnings)
			}
		})
	}
}

func TestSkippingAnUnrecordedFailureIsAnError(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		_, err := a.Once(t.Context(), time.Hour, func(context.Context) error {
			a.link.inject(failing(errBroken), release)
			return errors.New("no paper")
		})
		mustContain(t, err, "no paper")

		run, err := a.Once(t.Context(), time.Hour, succeeds)

		if !errors.Is(err, leaderelection.ErrRunFailed) || run.Here || !run.Unnoted {
			t.Errorf("Once = %+v, %v, want the unrecorded run and ErrRunFailed", run, err)
		}
	})
}

func reportsProgress(ctx context.Context) error {
	leaderelection.Progress(ctx, time.Minute)
	return nil
}
