package leadermetrics_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/memstore"
)

// daily is a schedule in UTC. Package crontab would add a requirement to this module.
type daily struct {
	at     time.Duration
	except []time.Weekday
}

func (d daily) Next(after time.Time) time.Time {
	next := after.UTC().Truncate(day).Add(d.at)
	for !next.After(after) || slices.Contains(d.except, next.Weekday()) {
		next = next.Add(day)
	}
	return next
}

// A scrapedJob is a job on two instances, and the results that the manual's deadline rule must have.
type scrapedJob struct {
	*testing.T
	store     *memstore.Store
	instances []*instance
	history   *scrapeHistory
	queries   []any
}

func (j *scrapedJob) stop() {
	for _, i := range j.instances {
		must.Succeed(j.T, i.Stop())
	}
	j.instances = nil
}

func (j *scrapedJob) deploy(schedule daily, work func(context.Context) error) {
	j.stop()
	for _, id := range []string{"a", "b"} {
		i := newInstance(j.T, j.store, "invoices", id, leaderelection.WithSchedule(schedule), leaderelection.WithLocation(time.UTC))
		go func() { _ = i.RunSchedule(j.Context(), work) }()
		j.instances = append(j.instances, i)
	}
}

// expectUntil lets time pass until the given time after Saturday's start, and expects that exactly the
// given alerts fire in between.
func (j *scrapedJob) expectUntil(end time.Duration, alerts ...string) {
	d := end - time.Since(j.history.start)
	j.history.scrapeFor(j.T, d, j.instances)
	j.queries = append(j.queries, j.history.firedWithin(d-2*j.history.interval, alerts))
}

// expectPageAt expects that the alert starts to fire within a few scrapes of the given time.
func (j *scrapedJob) expectPageAt(at time.Duration) {
	j.expectUntil(at - j.history.interval)
	j.expectUntil(at+3*j.history.interval, "InvoicesLate")
}

func after(d time.Duration, work func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		time.Sleep(d)
		return work(ctx)
	}
}

// Fake time starts on a Saturday at midnight, UTC.
func TestDeadlineAlertOfTheManual(t *testing.T) {
	promtool := servertest.Program(t, "promtool", "apt-get install prometheus")
	rules := filepath.Join(t.TempDir(), "rules.yaml")
	must.Succeed(t, os.WriteFile(rules, []byte(docexample.Block(t, "../docs/operations/metrics.md", "groups:")), 0o600))
	atTwo := daily{at: 2 * time.Hour}
	atSix := daily{at: 6 * time.Hour}
	weekdays := daily{at: 2 * time.Hour, except: []time.Weekday{time.Saturday, time.Sunday}}
	for name, run := range map[string]func(*scrapedJob){
		"slow runs and a weekend": func(j *scrapedJob) {
			j.deploy(weekdays, after(50*time.Minute, succeed))
			j.expectUntil(10 * day)
		},
		"a failed run and its retries": func(j *scrapedJob) {
			j.deploy(atTwo, after(20*time.Minute, fail))
			j.expectUntil(2*time.Hour + 40*time.Minute)
			_, _ = j.instances[0].RunNow(j.Context(), fail)
			j.expectPageAt(3 * time.Hour)
			_, err := j.instances[0].RunNow(j.Context(), succeed)
			must.Succeed(j.T, err)
			j.expectUntil(day)
		},
		"a hung first run": func(j *scrapedJob) {
			j.deploy(atTwo, hang)
			j.expectPageAt(3 * time.Hour)
		},
		"a hung run and a deployment": func(j *scrapedJob) {
			j.deploy(atTwo, succeed)
			j.expectUntil(day)
			j.deploy(atTwo, hang)
			j.expectUntil(day + 2*time.Hour + 30*time.Minute)
			j.deploy(atTwo, hang)
			j.expectPageAt(day + 3*time.Hour)
		},
		"a later schedule": func(j *scrapedJob) {
			j.deploy(atTwo, succeed)
			j.expectUntil(day)
			j.deploy(atSix, hang)
			j.expectPageAt(day + 7*time.Hour)
		},
		"an earlier schedule": func(j *scrapedJob) {
			j.deploy(atSix, succeed)
			j.expectUntil(day)
			j.deploy(atTwo, hang)
			j.expectPageAt(day + 3*time.Hour)
		},
		"no instance": func(j *scrapedJob) {
			j.deploy(atTwo, succeed)
			j.expectUntil(4 * time.Hour)
			j.stop()
			j.expectPageAt(5 * time.Hour)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var j scrapedJob
			synctest.Test(t, func(t *testing.T) {
				j = scrapedJob{T: t, store: memstore.New(), history: newScrapeHistory(2 * time.Minute)}
				defer j.stop()
				run(&j)
			})
			j.history.evaluate(t, promtool, rules, j.queries...)
		})
	}
}
