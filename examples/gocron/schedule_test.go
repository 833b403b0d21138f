package gocron_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"
	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

const (
	movingGuide = "../../docs/guides/moving.md"
	nightly     = "0 4 * * *" // synctest's clock starts at midnight UTC
	day         = 24 * time.Hour
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	goleak.VerifyTestMain(m)
}

// runSchedule is the guide's replacement for a scheduler.
func runSchedule(ctx context.Context, store contract.Store, sendInvoices func(context.Context) error) error {
	schedule, err := crontab.Parse("0 4 * * *")
	if err != nil {
		return err
	}
	config := leaderelection.NewConfig("invoices-election")
	election, err := leaderelection.New(store, config,
		leaderelection.WithSchedule(schedule),
		leaderelection.WithLocation(time.UTC), // the scheduler's time zone, or that of CRON_TZ
	)
	if err != nil {
		return err
	}
	return election.RunSchedule(ctx, sendInvoices)
}

func TestSwitchToRunScheduleLosesNoRun(t *testing.T) {
	docexample.MustBeIn(t, "schedule_test.go", docexample.Block(t, movingGuide, "schedule, err :="))
	const duringARun, betweenRuns = 4*time.Hour + time.Minute, 20 * time.Hour
	withDue := withOnce(leaderelection.PerDay, leaderelection.WithDue("04:00"))
	withDuration := withOnce(12 * time.Hour)
	withSchedule := withOnce(leaderelection.PerSchedule, leaderelection.WithSchedule(nightlySchedule(t)))
	for name, test := range map[string]struct {
		from, to release
		at       time.Duration // on the second day
		want     int32         // finished runs on that day
	}{
		"gocron":                     {from: withSchedule, to: withRunSchedule, at: duringARun, want: 1},
		"gocron, between runs":       {from: withSchedule, to: withRunSchedule, at: betweenRuns, want: 1},
		"robfig/cron":                {from: withRobfig, to: withRunSchedule, at: duringARun, want: 1},
		"WithDue":                    {from: withDue, to: withRunSchedule, at: duringARun, want: 1},
		"WithDue, between runs":      {from: withDue, to: withRunSchedule, at: betweenRuns, want: 1},
		"a duration":                 {from: withDuration, to: withRunSchedule, at: duringARun, want: 1},
		"a duration can add a run":   {from: withDuration, to: withRunSchedule, at: betweenRuns, want: 2},
		"keeping gocron loses a run": {from: withSchedule, to: withSchedule, at: duringARun, want: 0},
	} {
		for _, replicas := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/%d replicas", name, replicas), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					store := memstore.New()
					job := &invoices{takes: 2 * time.Minute} // longer than the update
					stops := make([]func(), 0, replicas)
					for range replicas {
						stops = append(stops, test.from(t, store, job))
					}
					job.mustFinish(t, 1, day, "before the update")
					time.Sleep(test.at)
					for _, stop := range stops {
						stop()
						time.Sleep(15 * time.Second)
						test.to(t, store, job)
					}
					job.mustFinish(t, test.want, day-test.at, "on the day of the update")
					job.mustFinish(t, 1, day, "after the update")
				})
			})
		}
	}
}

// invoices is a job that counts its finished runs.
type invoices struct {
	takes    time.Duration
	finished atomic.Int32
}

func (i *invoices) send(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(i.takes):
		i.finished.Add(1)
		return nil
	}
}

// mustFinish waits, and then checks how many runs have finished since the previous check.
func (i *invoices) mustFinish(t *testing.T, want int32, wait time.Duration, when string) {
	t.Helper()
	time.Sleep(wait)
	if got := i.finished.Swap(0); got != want {
		t.Fatalf("%s: got %d finished runs, want %d", when, got, want)
	}
}

// A release starts an instance of one version of a program.
type release func(t *testing.T, store contract.Store, job *invoices) (stop func())

func withRunSchedule(t *testing.T, store contract.Store, job *invoices) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { must.Be(t, runSchedule(ctx, store, job.send), nil) })
	t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

func nightlySchedule(t *testing.T) leaderelection.Schedule {
	t.Helper()
	schedule, err := crontab.Parse(nightly)
	must.Succeed(t, err)
	return schedule
}

// newElection returns the election that runSchedule uses, with the given options.
func newElection(t *testing.T, store contract.Store, options ...leaderelection.Option) *leaderelection.Election {
	t.Helper()
	options = append([]leaderelection.Option{leaderelection.WithLocation(time.UTC)}, options...)
	election, err := leaderelection.New(store, leaderelection.NewConfig("invoices-election"), options...)
	must.Succeed(t, err)
	return election
}

func newScheduler(t *testing.T, options ...gocron.SchedulerOption) gocron.Scheduler {
	t.Helper()
	scheduler, err := gocron.NewScheduler(append(options, gocron.WithLocation(time.UTC))...)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = scheduler.Shutdown() })
	return scheduler
}

// withOnce returns a release in which a task of gocron calls Once.
func withOnce(per time.Duration, options ...leaderelection.Option) release {
	return func(t *testing.T, store contract.Store, job *invoices) func() {
		election := newElection(t, store, options...)
		task := gocron.NewTask(func(ctx context.Context) { _, _ = election.Once(ctx, per, job.send) })
		scheduler := newScheduler(t)
		_, err := scheduler.NewJob(gocron.CronJob(nightly, false), task)
		must.Succeed(t, err)
		scheduler.Start()
		return func() { must.Succeed(t, scheduler.Shutdown()) }
	}
}

func withRobfig(t *testing.T, store contract.Store, job *invoices) (stop func()) {
	schedule := nightlySchedule(t)
	election := newElection(t, store, leaderelection.WithSchedule(schedule))
	ctx, cancel := context.WithCancel(t.Context())
	scheduler := cron.New(cron.WithLocation(time.UTC))
	scheduler.Schedule(schedule, cron.FuncJob(func() { _, _ = election.Once(ctx, leaderelection.PerSchedule, job.send) }))
	scheduler.Start()
	return func() {
		cancel()
		<-scheduler.Stop().Done()
	}
}
