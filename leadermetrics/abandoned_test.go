package leadermetrics_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// exit stops an instance, which is scraped once more while its process shuts down.
func (f *scrapedFleet) exit(old *instance) {
	must.Succeed(f.T, old.Stop())
	f.scrapeFor(max(30*time.Second, f.history.interval))
	f.instances = slices.DeleteFunc(f.instances, func(i *instance) bool { return i == old })
}

func (f *scrapedFleet) pause(d time.Duration) {
	_, err := f.operator().Pause(f.Context(), d, false)
	must.Succeed(f.T, err)
	f.scrapeFor(2 * time.Minute)
}

// declineFor returns work whose input is late by d.
func declineFor(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		if due, _ := leaderelection.DueFromContext(ctx); time.Since(due) < d {
			return leaderelection.ErrResigned
		}
		return nil
	}
}

func TestAlertPagesOnlyForAnAbandonedRun(t *testing.T) {
	promtool := servertest.Program(t, "promtool", "apt-get install prometheus")
	const overdue = 160 * time.Minute // for a daily job
	for name, test := range map[string]struct {
		work  func(context.Context) error // nil for work that takes runDuration
		event func(*scrapedFleet)         // happens a minute into the first run
		pages bool
	}{
		"a forgotten pause":       {event: func(f *scrapedFleet) { f.pause(day) }, pages: true},
		"the last instance stops": {event: func(f *scrapedFleet) { f.exit(f.leader()) }, pages: true},
		"a deployment during a forgotten pause": {
			event: func(f *scrapedFleet) {
				f.pause(day)
				f.start("new")
				f.exit(f.instances[0])
			},
			pages: true,
		},
		"the last instance stops before its first renewal": {
			event: func(f *scrapedFleet) {
				f.exit(f.leader())
				f.start("new")
				pass(100 * time.Millisecond)
				f.exit(f.leader())
			},
			pages: true,
		},
		"the last instance stops after it has declined": {
			work:  declineFor(day),
			event: func(f *scrapedFleet) { f.exit(f.instances[0]) },
			pages: true,
		},
		"a deployment": {
			event: func(f *scrapedFleet) {
				f.start("new")
				f.exit(f.leader())
			},
		},
		"a short pause": {event: func(f *scrapedFleet) { f.pause(time.Hour) }},
		"a short pause late in a long run": {
			work: hang,
			event: func(f *scrapedFleet) {
				f.scrapeFor(overdue)
				f.pause(15 * time.Minute)
			},
		},
		"all instances decline until late input arrives": {
			work: declineFor(overdue + 10*time.Minute),
			event: func(f *scrapedFleet) {
				f.start("b")
				f.scrapeFor(20 * time.Minute)
			},
		},
		"an unscraped process finishes an interrupted call of Once": {
			event: func(f *scrapedFleet) {
				scraped := newInstance(f.T, f.store, "export", "b", leaderelection.WithLocation(time.UTC))
				f.instances = append(f.instances, scraped)
				ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
				defer cancel()
				go func() { _, _ = scraped.Once(ctx, leaderelection.PerDay, hang) }()
				f.scrapeFor(2 * time.Minute)
				unscraped := newInstance(f.T, f.store, "export", "c", leaderelection.WithLocation(time.UTC))
				_, err := unscraped.Once(f.Context(), leaderelection.PerDay, declineFor(0))
				must.Succeed(f.T, err)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var f *scrapedFleet
			synctest.Test(t, func(t *testing.T) {
				f = newScrapedFleet(t, time.Minute)
				if test.work != nil {
					f.work = test.work
				}
				f.start("a")
				f.scrapeFor(firstRunAt + time.Minute)
				test.event(f)
				f.scrapeFor(overdue)
			})
			var want []string
			if test.pages {
				want = []string{"JobNotDone"}
			}
			f.history.evaluate(t, promtool, shippedRules(t), f.history.matchingFiredWithin("JobNotDone|NobodyLeads|MoreThanOneLeader", day, want))
		})
	}
}

// This test needs no promtool.
func TestRepeatIsDueWhenTheRunIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newScrapedFleet(t, time.Minute)
		tomorrow := time.Now().Add(firstRunAt + day)
		f.start("a")
		pass(firstRunAt + time.Minute)
		first := f.leader()
		stopped := time.Now()
		f.exit(first)
		first.expect(t, "after a stop", map[string]float64{nextDue: unix(stopped)})

		f.start("b")
		pass(time.Minute)
		second := f.leader()
		paused := time.Now()
		f.pause(time.Hour)
		second.expect(t, "during a pause", map[string]float64{nextDue: unix(paused)})

		pass(2 * time.Hour)
		f.exit(second)
		second.expect(t, "after the repeat and a stop", map[string]float64{nextDue: unix(tomorrow)})
	})
}
