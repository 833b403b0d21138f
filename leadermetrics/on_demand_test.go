package leadermetrics_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
	history := &scrapeHistory{values: map[string]map[int]float64{}}
	synctest.Test(t, func(t *testing.T) {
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

const scrapeInterval = 15 * time.Second

// scrapeHistory holds the gauges and counters that Prometheus would have scraped.
type scrapeHistory struct {
	scrapes int
	values  map[string]map[int]float64 // by series, and then by the number of the scrape
}

func (h *scrapeHistory) scrapeFor(t *testing.T, d time.Duration, all []*instance) {
	for range d / scrapeInterval {
		pass(scrapeInterval)
		for _, i := range all {
			h.add(t, i)
		}
		h.scrapes++
	}
}

func (h *scrapeHistory) add(t *testing.T, i *instance) {
	families, err := i.registry.Gather()
	must.Succeed(t, err)
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if metric.GetHistogram() != nil {
				continue
			}
			labels := fmt.Sprintf("instance=%q", i.GetInstanceID())
			for _, label := range metric.GetLabel() {
				labels += fmt.Sprintf(",%s=%q", label.GetName(), label.GetValue())
			}
			name := family.GetName() + "{" + labels + "}"
			if h.values[name] == nil {
				h.values[name] = map[int]float64{}
			}
			h.values[name][h.scrapes] = metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
		}
	}
}

// inputSeries returns the history in the format of promtool's tests.
func (h *scrapeHistory) inputSeries() (series []map[string]string) {
	for name, values := range h.values {
		samples := slices.Repeat([]string{"stale"}, h.scrapes)
		for scrape, value := range values {
			samples[scrape] = fmt.Sprint(value)
		}
		series = append(series, map[string]string{"series": name, "values": strings.Join(samples, " ")})
	}
	return series
}

// expectAlerts fails the test unless exactly the given shipped alerts fire during the history.
func (h *scrapeHistory) expectAlerts(t *testing.T, promtool string, alerts ...string) {
	t.Helper()
	rules, err := filepath.Abs("../deploy/prometheus/alerts.yaml")
	must.Succeed(t, err)
	want := make([]any, 0, len(alerts))
	for _, alert := range alerts {
		want = append(want, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1})
	}
	query := map[string]any{
		"expr":        `group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1d]))`,
		"eval_time":   (time.Duration(h.scrapes-1) * scrapeInterval).String(),
		"exp_samples": want,
	}
	test, err := json.Marshal(map[string]any{
		"rule_files":          []string{rules},
		"evaluation_interval": "1m",
		"tests": []any{map[string]any{
			"interval":         scrapeInterval.String(),
			"input_series":     h.inputSeries(),
			"promql_expr_test": []any{query},
		}},
	})
	must.Succeed(t, err)
	path := filepath.Join(t.TempDir(), "test.json")
	must.Succeed(t, os.WriteFile(path, test, 0o600))
	if out, err := exec.Command(promtool, "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("promtool failed with %v, want exactly the alerts %q:\n%s", err, alerts, out)
	}
}
