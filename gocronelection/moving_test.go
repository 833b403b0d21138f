package gocronelection_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/gocronelection"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

const (
	movingGuide = "../docs/guides/moving.md"
	nightly     = "0 4 * * *" // synctest's clock starts at midnight UTC
	day         = 24 * time.Hour
)

var inUTC = leaderelection.WithLocation(time.UTC)

func invoicesConfig() *leaderelection.Config { return leaderelection.NewConfig("invoices-election") }

// runSchedule is the guide's replacement for a scheduler.
func runSchedule(ctx context.Context, store contract.Store, sendInvoices func(context.Context) error) error {
	schedule, err := crontab.Parse("0 4 * * *")
	if err != nil {
		return err
	}
	config := leaderelection.NewConfig("invoices-election") // the same name as before
	election, err := leaderelection.New(store, config,
		leaderelection.WithSchedule(schedule), // replaces WithDue
		leaderelection.WithLocation(time.UTC), // the scheduler's time zone, or that of CRON_TZ
	)
	if err != nil {
		return err
	}
	return election.RunSchedule(ctx, sendInvoices)
}

func TestSwitchToRunScheduleLosesNoRun(t *testing.T) {
	docexample.MustBeIn(t, "moving_test.go", docexample.Block(t, movingGuide, "schedule, err :="))
	const duringARun, betweenRuns = 4*time.Hour + time.Minute, 20 * time.Hour
	withDue := withOnceTask(leaderelection.PerDay, leaderelection.WithDue("04:00"))
	withDuration := withOnceTask(12 * time.Hour)
	for name, test := range map[string]struct {
		from, to release
		at       time.Duration // on the second day
		want     int32         // finished runs on that day
	}{
		"Cron":                       {from: withCronTask, to: withRunSchedule, at: duringARun, want: 1},
		"Cron, between runs":         {from: withCronTask, to: withRunSchedule, at: betweenRuns, want: 1},
		"robfig/cron":                {from: withRobfig, to: withRunSchedule, at: duringARun, want: 1},
		"WithDue":                    {from: withDue, to: withRunSchedule, at: duringARun, want: 1},
		"WithDue, between runs":      {from: withDue, to: withRunSchedule, at: betweenRuns, want: 1},
		"a duration":                 {from: withDuration, to: withRunSchedule, at: duringARun, want: 1},
		"a duration can add a run":   {from: withDuration, to: withRunSchedule, at: betweenRuns, want: 2},
		"keeping gocron loses a run": {from: withCronTask, to: withCronTask, at: duringARun, want: 0},
	} {
		for _, replicas := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/%d replicas", name, replicas), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					store := memstore.New()
					job := new(invoices)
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

// invoices is a job that takes longer than a rolling update.
type invoices struct{ finished atomic.Int32 }

func (i *invoices) send(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(2 * time.Minute):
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

func withCronTask(t *testing.T, store contract.Store, job *invoices) (stop func()) {
	definition, task, err := gocronelection.Cron(store, invoicesConfig(), nightly, job.send, inUTC, quiet)
	must.Succeed(t, err)
	return startGocron(t, definition, task)
}

func withOnceTask(per time.Duration, options ...leaderelection.Option) release {
	options = append(options, inUTC, quiet)
	return func(t *testing.T, store contract.Store, job *invoices) func() {
		task, err := gocronelection.Once(store, invoicesConfig(), per, job.send, options...)
		must.Succeed(t, err)
		return startGocron(t, gocron.CronJob(nightly, false), task)
	}
}

func startGocron(t *testing.T, definition gocron.JobDefinition, task gocron.Task) (stop func()) {
	scheduler := newScheduler(t, gocron.WithLocation(time.UTC))
	_, err := scheduler.NewJob(definition, task)
	must.Succeed(t, err)
	scheduler.Start()
	return func() { must.Succeed(t, scheduler.Shutdown()) }
}

func withRobfig(t *testing.T, store contract.Store, job *invoices) (stop func()) {
	schedule, err := crontab.Parse(nightly)
	must.Succeed(t, err)
	election, err := leaderelection.New(store, invoicesConfig(), leaderelection.WithSchedule(schedule), inUTC, quiet)
	must.Succeed(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	scheduler := cron.New(cron.WithLocation(time.UTC))
	scheduler.Schedule(schedule, cron.FuncJob(func() { _, _ = election.Once(ctx, leaderelection.PerSchedule, job.send) }))
	scheduler.Start()
	return func() {
		cancel()
		<-scheduler.Stop().Done()
	}
}
