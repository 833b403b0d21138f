package gocronelection_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"github.com/go-co-op/gocron/v2"

	"example.com/leaderelection"
	"example.com/leaderelection/gocronelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestCronFollowsGocronThroughClockChanges(t *testing.T) {
	expressions := []string{
		"0 2 * * *", "30 2 * * *", "30 1 * * *", "30 23 * * *", "@daily", "30 2 ? * SUN", "0,30 1-2 * * *", "0 1-3 * * *",
		"@hourly", "30 * * * *", "*/30 * * * *", "0 */2 * * *", "CRON_TZ=Europe/Berlin 30 2 * * *",
	}
	for _, name := range []string{"Europe/Berlin", "America/New_York", "America/Sao_Paulo"} {
		zone, err := time.LoadLocation(name)
		must.Succeed(t, err)
		for _, month := range []time.Month{time.January, time.July} {
			_, change := time.Date(2000, month, 1, 0, 0, 0, 0, zone).ZoneBounds()
			for _, expression := range expressions {
				for _, policy := range []gocron.DaylightSavingsTimePolicy{gocron.DaylightSavingsTimeDefault, gocron.DaylightSavingsTimeRunAfterTransition} {
					t.Run(fmt.Sprint(change, " ", expression, " ", policy), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { compareWithGocron(t, expression, change, policy) })
					})
				}
			}
		}
	}
}

// compareWithGocron runs the job on two instances around a clock change, beside a plain gocron job.
func compareWithGocron(t *testing.T, expression string, change time.Time, policy gocron.DaylightSavingsTimePolicy) {
	time.Sleep(time.Until(change) - 30*time.Hour - time.Minute)
	store, config := memstore.New(), leaderelection.NewConfig("invoices")
	start := func(job gocron.JobDefinition, task gocron.Task) {
		scheduler := newScheduler(t, gocron.WithLocation(change.Location()))
		_, err := scheduler.NewJob(job, task, gocron.WithDaylightSavingsTimePolicy(policy))
		must.Succeed(t, err)
		scheduler.Start()
	}
	var fired, runs atomic.Int32
	start(gocron.CronJob(expression, false), gocron.NewTask(func() { fired.Add(1) }))
	for range 2 {
		job, task, err := gocronelection.Cron(store, config, expression, func(context.Context) error { runs.Add(1); return nil },
			quiet, leaderelection.WithLocation(change.Location()))
		must.Succeed(t, err)
		start(job, task)
	}
	// gocron can omit a skipped time; with the other policy, it makes up for that of a daily job.
	maySkip := change.IsDST() && (policy == gocron.DaylightSavingsTimeDefault || strings.Contains(expression, ","))
	for range 120 {
		time.Sleep(30 * time.Minute)
		if runs.Load() != fired.Load() {
			t.Fatalf("got %d runs by %v, want %d", runs.Load(), time.Now().In(change.Location()), fired.Load())
		}
		inspection, err := store.Inspect(t.Context(), config.RedisKeyName, 0)
		must.Succeed(t, err)
		if inspection.IsOverdue() && !maySkip {
			t.Fatalf("the job is overdue at %v, although it ran whenever gocron fired", time.Now().In(change.Location()))
		}
	}
}
