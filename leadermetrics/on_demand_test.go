package leadermetrics_test

import (
	"context"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/memstore"
)

func TestMetricsOfTryLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := memstore.New()
		a, b := newInstance(t, shared, "rebuild", "a"), newInstance(t, shared, "rebuild", "b")
		must.Succeed(t, a.TryLead(t.Context(), func(ctx context.Context) error {
			_ = b.TryLead(ctx, succeed)
			synctest.Wait()
			a.expect(t, "running", map[string]float64{"is_leader": 1, "job_per_seconds": 0, "job_run_duration_seconds{failed}": 0})
			b.expect(t, "refused", map[string]float64{"is_leader": 0, "job_per_seconds": 0, "terms_total": 0})
			return nil
		}))
		_ = a.TryLead(t.Context(), fail)
		a.expect(t, "after a success and a failure", map[string]float64{
			"is_leader":                           0,
			"terms_ended_total{finished}":         1,
			"terms_ended_total{failed}":           1,
			"job_run_duration_seconds{succeeded}": 1,
			"job_run_duration_seconds{failed}":    1,
		})
		for _, i := range []*instance{a, b} {
			for name := range i.scrape(t) {
				if strings.HasPrefix(name, "job_last_run") || name == nextDue || strings.HasPrefix(name, "settings") {
					t.Errorf("%s has the series %s between calls", i.GetInstanceID(), name)
				}
			}
		}
	})
}

// Two instances take turns running a task every minute, with a refusal and often a failure. Then one
// runs it for ten minutes, and both are idle for over an hour.
func TestTryLeadFiresNoAlert(t *testing.T) {
	promtool := servertest.Program(t, "promtool", "apt-get install prometheus")
	var history *scrapeHistory
	synctest.Test(t, func(t *testing.T) {
		history = newScrapeHistory(15 * time.Second)
		shared := memstore.New()
		all := []*instance{newInstance(t, shared, "rebuild", "a"), newInstance(t, shared, "rebuild", "b")}
		run := func(turn int, takes time.Duration) {
			_ = all[turn%2].TryLead(t.Context(), func(ctx context.Context) error {
				_ = all[1-turn%2].TryLead(ctx, succeed)
				history.scrapeFor(t, takes, all)
				if turn%3 == 1 {
					return fail(ctx)
				}
				return nil
			})
		}
		for turn := range 20 {
			run(turn, 30*time.Second)
			history.scrapeFor(t, 30*time.Second, all)
		}
		run(0, 10*time.Minute)
		history.scrapeFor(t, 70*time.Minute, all)
	})
	history.expectAlerts(t, promtool)

	// The same history must fire alerts if it looks like that of Lead.
	maps.DeleteFunc(history.values, func(name string, _ map[int]float64) bool { return strings.Contains(name, "job_per_seconds") })
	history.expectAlerts(t, promtool, "NobodyLeads", "LeaderChangesOften")
}
