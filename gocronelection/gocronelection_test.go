package gocronelection_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"
	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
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

// logLines receives each line that a slog handler writes.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestTaskLogsTheErrorsThatGocronDiscards(t *testing.T) {
	const lostRun = "gocron canceled the running job; that run is lost unless a waiting instance repeats it"
	returns := func(err error) func(context.Context) error {
		return func(context.Context) error { return err }
	}
	untilCanceled := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	stopsSlowly := func(ctx context.Context) error {
		<-ctx.Done()
		time.Sleep(15 * time.Second) // longer than gocron waits
		return ctx.Err()
	}
	overlaps := func(context.Context) error {
		time.Sleep(80 * time.Second)
		return nil
	}
	for name, test := range map[string]struct {
		per     time.Duration
		work    func(context.Context) error
		lines   int
		message string // the default is "job failed"
		want    string
	}{
		"success":                    {per: time.Hour, work: returns(nil)},
		"overlap":                    {per: time.Hour, work: overlaps},
		"shutdown during a run":      {per: time.Hour, work: untilCanceled, lines: 1, message: lostRun},
		"shutdown during a slow run": {per: time.Hour, work: stopsSlowly, lines: 1, message: lostRun},
		"failure":                    {per: time.Hour, work: returns(errors.New("no paper")), lines: 1, want: "no paper"},
		"another election's error":   {per: time.Hour, work: returns(leaderelection.ErrAlreadyStarted), lines: 1},
		"invalid period":             {per: 0, work: returns(nil), lines: 2, want: "invalid period"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				logged := make(logLines, 10)
				logger := slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
				config := leaderelection.NewConfig("invoices")
				task, err := gocronelection.Once(memstore.New(), config, test.per, test.work, leaderelection.WithLogger(logger))
				must.Succeed(t, err)
				scheduler := newScheduler(t)
				_, err = scheduler.NewJob(gocron.DurationJob(time.Minute), task)
				must.Succeed(t, err)
				scheduler.Start()
				time.Sleep(150 * time.Second) // the task starts twice
				if err := scheduler.Shutdown(); !errors.Is(err, gocron.ErrStopJobsTimedOut) {
					must.Succeed(t, err)
				}
				synctest.Wait()
				defer time.Sleep(time.Minute) // for slow work

				if len(logged) != test.lines {
					t.Errorf("got %d warnings and errors, want %d", len(logged), test.lines)
				}
				for range len(logged) {
					line := <-logged
					message := cmp.Or(test.message, "job failed")
					if !strings.Contains(line, `ERROR msg="`+message+`" election=invoices`) || !strings.Contains(line, test.want) {
						t.Errorf("logged %q, want %q with %q", line, message, test.want)
					}
				}
			})
		})
	}
}

func TestSchedulerInsideLeadRunsOnceInEachTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		election := newElection(t, store)
		var runs atomic.Int32
		work := func(ctx context.Context) error {
			return runScheduler(ctx, func(ctx context.Context) {
				if _, ok := leaderelection.TermFromContext(ctx); !ok {
					t.Error("the job's context has no term, want one")
				}
				runs.Add(1)
			})
		}
		go func() { _ = election.Lead(t.Context(), work) }()
		expectRuns := func(when string, want int32) {
			t.Helper()
			time.Sleep(time.Minute + time.Second/2)
			synctest.Wait()
			runs.Store(0)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			if got := runs.Load(); got != want {
				t.Errorf("%s: got %d runs in ten seconds, want %d", when, got, want)
			}
		}

		expectRuns("in the first term", 10)
		_, err := store.Administer(t.Context(), leaderelection.DefaultRedisKeyName, contract.AdminRequest{Kind: contract.RequestPause, By: "admin"})
		must.Succeed(t, err)
		expectRuns("between the terms", 0)
		_, err = store.Administer(t.Context(), leaderelection.DefaultRedisKeyName, contract.AdminRequest{Kind: contract.RequestResume, By: "admin"})
		must.Succeed(t, err)
		expectRuns("in the second term", 10)
	})
}
