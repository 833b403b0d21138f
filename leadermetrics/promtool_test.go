package leadermetrics_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// scrapeHistory holds the gauges and counters that Prometheus would have scraped.
type scrapeHistory struct {
	start    time.Time
	interval time.Duration
	scrapes  int
	values   map[string]map[int]float64 // by series, and then by the number of the scrape

	evaluationInterval time.Duration // of the rules; a longer one makes a history of days affordable
}

func newScrapeHistory(interval time.Duration) *scrapeHistory {
	return &scrapeHistory{
		start:              time.Now(),
		interval:           interval,
		values:             map[string]map[int]float64{},
		evaluationInterval: time.Minute, // that of the group of JobNotDone, which promtool ignores
	}
}

func (h *scrapeHistory) scrapeFor(t *testing.T, d time.Duration, all []*instance) {
	for range d / h.interval {
		pass(h.interval)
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
			value := metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
			if strings.HasSuffix(family.GetName(), "_timestamp_seconds") && value != 0 {
				value -= unix(h.start.Add(h.interval)) // promtool's clock is 0 at the first scrape
			}
			h.values[name][h.scrapes] = value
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
	h.evaluate(t, promtool, shippedRules(t), h.firedWithin(day, alerts))
}

func shippedRules(t *testing.T) (path string) {
	t.Helper()
	path, err := filepath.Abs("../deploy/prometheus/alerts.yaml")
	must.Succeed(t, err)
	return path
}

// firedWithin returns a query for promtool that expects exactly the given alerts to have fired within
// d before the latest scrape.
func (h *scrapeHistory) firedWithin(d time.Duration, alerts []string) any {
	return h.matchingFiredWithin(".+", d, alerts)
}

// matchingFiredWithin is like firedWithin, but ignores alerts whose name does not match the pattern.
func (h *scrapeHistory) matchingFiredWithin(pattern string, d time.Duration, alerts []string) any {
	const query = `group by (alertname) (last_over_time(ALERTS{alertname=~%q,alertstate="firing"}[%.0fs]))`
	want := make([]any, 0, len(alerts))
	for _, alert := range alerts {
		want = append(want, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1})
	}
	return map[string]any{
		"expr":        fmt.Sprintf(query, pattern, d.Seconds()),
		"eval_time":   (time.Duration(h.scrapes-1) * h.interval).String(),
		"exp_samples": want,
	}
}

// evaluate applies a file of rules to the history, and checks the queries.
func (h *scrapeHistory) evaluate(t *testing.T, promtool, rules string, queries ...any) {
	t.Helper()
	test, err := json.Marshal(map[string]any{
		"rule_files":          []string{rules},
		"evaluation_interval": h.evaluationInterval.String(),
		"tests": []any{map[string]any{
			"interval":         h.interval.String(),
			"input_series":     h.inputSeries(),
			"promql_expr_test": queries,
		}},
	})
	must.Succeed(t, err)
	path := filepath.Join(t.TempDir(), "test.json")
	must.Succeed(t, os.WriteFile(path, test, 0o600))
	if out, err := exec.Command(promtool, "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("promtool failed with %v:\n%s", err, out)
	}
}
