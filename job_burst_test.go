package leaderelection_test

import (
	"context"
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
