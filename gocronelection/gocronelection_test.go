package gocronelection_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"
	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/gocronelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var quiet = leaderelection.WithLogger(slog.New(slog.DiscardHandler))

// wrongClock is the clock of a machine that is behind.
type wrongClock struct {
	clockwork.Clock
	behind time.Duration
}

func (c wrongClock) Now() time.Time { return c.Clock.Now().Add(-c.behind) }

func newScheduler(t *testing.T, options ...gocron.SchedulerOption) gocron.Scheduler {
	t.Helper()
	scheduler, err := gocron.NewScheduler(options...)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = scheduler.Shutdown() })
	return scheduler
}

// Three instances have the same schedule, and their jobs are due at different moments.
func TestOnceRunsAJobOncePerRound(t *testing.T) {
	schedules := map[string]struct {
		job             gocron.JobDefinition
		next, per       time.Duration
		behind, started time.Duration // each instance's clock lag and start delay, relative to the previous one
	}{
		"every second":                        {everySecond, time.Second, time.Second / 2, 100 * time.Millisecond, 0},
		"every night":                         {gocron.CronJob("0 4 * * *", false), 24 * time.Hour, 12 * time.Hour, time.Minute, 0},
		"interval from the scheduler's start": {gocron.DurationJob(time.Hour), time.Hour, 55 * time.Minute, 0, 20 * time.Minute},
	}
	for name, schedule := range schedules {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const rounds = 20
				store := memstore.New()
				var runs atomic.Int32
				for i := range time.Duration(3) {
					time.Sleep(schedule.started)
					scheduler := newScheduler(t, gocron.WithLocation(time.UTC), gocron.WithClock(wrongClock{clockwork.NewRealClock(), i * schedule.behind}))
					task, err := gocronelection.Once(store, leaderelection.NewConfig("invoices"), schedule.per, func(context.Context) error {
						runs.Add(1)
						time.Sleep(time.Millisecond)
						return nil
					}, quiet)
					must.Succeed(t, err)
					failed := gocron.AfterJobRunsWithError(func(_ uuid.UUID, _ string, err error) { t.Error(err) })
					_, err = scheduler.NewJob(schedule.job, task, gocron.WithEventListeners(failed))
					must.Succeed(t, err)
					scheduler.Start()
				}
				time.Sleep(schedule.next / 2)
				for round := range rounds {
					before := runs.Load()
					time.Sleep(schedule.next)
					if n := runs.Load() - before; n != 1 {
						t.Errorf("round %d: the job ran %d times, want 1", round, n)
					}
				}
			})
		})
	}
}

// nightLock is a typical gocron.Locker: the first instance to lock runs the job.
type nightLock struct{ free chan struct{} }

func (l nightLock) Lock(context.Context, string) (gocron.Lock, error) {
	select {
	case <-l.free:
		return l, nil
	default:
		return nil, errors.New("another instance runs it")
	}
}

func (l nightLock) Unlock(context.Context) error {
	time.AfterFunc(time.Minute, func() { l.free <- struct{}{} }) // held for longer than the clocks differ
	return nil
}

// For one release, the new instances keep using the locker too; see docs/guides/moving.md.
func TestMovingFromALocker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, locker, runs := memstore.New(), nightLock{make(chan struct{}, 1)}, [2]atomic.Int32{}
		locker.free <- struct{}{}
		start := func(task gocron.Task) gocron.Scheduler {
			scheduler := newScheduler(t, gocron.WithLocation(time.UTC), gocron.WithDistributedLocker(locker))
			_, err := scheduler.NewJob(gocron.CronJob("0 4 * * *", false), task, gocron.WithName("invoices"))
			must.Succeed(t, err)
			scheduler.Start()
			return scheduler
		}
		old := start(gocron.NewTask(func() { runs[0].Add(1) }))
		for range 2 {
			task, err := gocronelection.Once(store, leaderelection.NewConfig("invoices"), 12*time.Hour, func(context.Context) error { runs[1].Add(1); return nil }, quiet)
			must.Succeed(t, err)
			start(task)
		}
		const nights = 20
		time.Sleep(nights * 24 * time.Hour)
		if n := runs[0].Load() + runs[1].Load(); n != nights {
			t.Errorf("in %d nights, the job ran %d times, want once per night", nights, n)
		}
		_ = old.Shutdown()
		before := runs[1].Load()
		time.Sleep(nights * 24 * time.Hour)
		if n := runs[1].Load() - before; n != nights {
			t.Errorf("in %d nights without the old instance, the job ran %d times, want once per night", nights, n)
		}
	})
}

func newElection(t *testing.T, store *memstore.Store) *leaderelection.Election {
	t.Helper()
	election, err := leaderelection.New(store, nil, quiet)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = election.Stop() })
	return election
}

func TestElectorLetsTheLeaderRunJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		var runs [3]atomic.Int32
		var elections [3]*leaderelection.Election
		for i := range elections {
			elections[i] = newElection(t, store)
			scheduler := newScheduler(t, gocron.WithDistributedElector(gocronelection.Elector(elections[i])))
			_, err := scheduler.NewJob(everySecond, gocron.NewTask(func() { runs[i].Add(1) }))
			must.Succeed(t, err)
			scheduler.Start()
			go func() { _ = elections[i].Start(t.Context()) }()
			synctest.Wait() // so that the first instance is elected
		}
		time.Sleep(10500 * time.Millisecond)
		if first, others := runs[0].Load(), runs[1].Load()+runs[2].Load(); first != 10 || others != 0 {
			t.Errorf("in ten seconds the leader ran its job %d times and the others %d times, want 10 and 0", first, others)
		}
		_ = elections[0].Stop()
		time.Sleep(10 * time.Second)
		if first, others := runs[0].Load(), runs[1].Load()+runs[2].Load(); first != 10 || others != 10 {
			t.Errorf("ten seconds after the leader stopped, it had run its job %d times and the others %d times, want 10 and 10", first, others)
		}
	})
}

var everySecond = gocron.CronJob("* * * * * *", true)

func TestCronRunsAJobAtEachScheduledTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		var runs atomic.Int32
		for i := range time.Duration(3) {
			scheduler := newScheduler(t, gocron.WithClock(wrongClock{clockwork.NewRealClock(), i * time.Minute}))
			job, task, err := gocronelection.Cron(store, leaderelection.NewConfig("invoices"), "CRON_TZ=UTC 0 2,14 * * 1-5",
				func(context.Context) error { runs.Add(1); return nil }, quiet)
			must.Succeed(t, err)
			_, err = scheduler.NewJob(job, task)
			must.Succeed(t, err)
			scheduler.Start()
		}
		time.Sleep(7 * 24 * time.Hour)
		if got := runs.Load(); got != 10 {
			t.Errorf("got %d runs in a week, want 10", got)
		}
	})
}

func TestCronRejectsUnusableSchedules(t *testing.T) {
	for _, crontab := range []string{"0 2 * *", "0 0 30 2 *", "@every 1h"} {
		if _, _, err := gocronelection.Cron(memstore.New(), nil, crontab, func(context.Context) error { return nil }); err == nil {
			t.Errorf("Cron(%q) succeeded, want an error", crontab)
		}
	}
}
