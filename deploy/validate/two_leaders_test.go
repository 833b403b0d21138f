package validate

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// All times in this file are in seconds.
const (
	eventAt    = 360
	historyEnd = eventAt + 2700
	resolution = 5
)

// These are promtool's values for a scrape that did not happen, and for one that failed.
const (
	noSample     = "_"
	failedScrape = "stale"
)

// A target returns an instance's sample at a time, given the scrape interval.
type target func(at, interval int) string

func changing(before, after string) target {
	return func(at, _ int) string {
		if at < eventAt {
			return before
		}
		return after
	}
}

// pod reports value from start until stop. Prometheus marks it as stale two intervals later.
func pod(start, stop int, value string) target {
	return func(at, interval int) string {
		switch {
		case at >= stop+2*interval:
			return failedScrape
		case at < start, at >= stop:
			return noSample
		default:
			return value
		}
	}
}

// shortLivedPods returns pods that replace each other after the event, and whose scrapes fail when
// they exit.
func shortLivedPods(value string) (pods []target) {
	const lifetime = 120
	for start := eventAt; start < historyEnd; start += lifetime {
		pods = append(pods, func(at, _ int) string {
			if at < start || at >= start+lifetime {
				return failedScrape
			}
			return value
		})
	}
	return pods
}

// crashLoop is a pod that runs for two minutes, and then waits for Kubernetes' longest backoff.
func crashLoop(value string) target {
	return func(at, _ int) string {
		if at < eventAt || (at-eventAt)%(120+307) >= 120 {
			return failedScrape
		}
		return value
	}
}

// everyNth replaces each nth sample with value.
func (g target) everyNth(n int, value string) target {
	return func(at, interval int) string {
		if at/interval%n == 0 {
			return value
		}
		return g(at, interval)
	}
}

type overlapCase struct {
	name    string
	metric  string
	targets []target
}

func lastingSplits() (cases []overlapCase) {
	for metric, all := range map[string]string{"is_leader": "1", "shards_led": "30"} {
		second := changing("0", all)
		for name, others := range map[string][]target{
			"a follower":         {second},
			"a new pod":          {changing(noSample, all)},
			"lost samples":       {second.everyNth(3, noSample)},
			"failed scrapes":     {second.everyNth(7, failedScrape)},
			"work that restarts": {second.everyNth(7, "0")},
			"short-lived pods":   shortLivedPods(all),
			"a crash loop":       {crashLoop(all)},
		} {
			cases = append(cases, overlapCase{name: name, metric: metric, targets: append(others, changing(all, all))})
		}
	}
	return cases
}

func handovers(interval int) []overlapCase {
	cases := []overlapCase{
		{name: "a step-down", metric: "is_leader", targets: []target{changing("1", "0"), changing("0", "1")}},
		{name: "a deleted pod", metric: "is_leader", targets: []target{pod(0, eventAt, "1"), changing("0", "1")}},
		{name: "a restart of Prometheus", metric: "is_leader", targets: []target{changing("1", noSample), changing("0", "1")}},
		{name: "a restart of Prometheus", metric: "shards_led", targets: []target{changing("15", noSample), changing("15", "30")}},
	}
	if interval > 15 { // the runbook explains this false page
		return cases
	}
	for _, pace := range []int{5, 12, 30} {
		rollout := overlapCase{name: fmt.Sprintf("a new pod every %d s", pace), metric: "shards_led"}
		for n := range 10 {
			at := eventAt + n*pace
			rollout.targets = append(rollout.targets, pod(0, at, "3"), pod(at, historyEnd, "3"))
		}
		cases = append(cases, rollout)
	}
	return cases
}

// series returns the samples of one election, whose instances are scraped at random offsets.
func (c overlapCase) series(election string, interval int, rng *rand.Rand) []map[string]string {
	series := make([]map[string]string, 0, 1+len(c.targets))
	series = append(series, map[string]string{
		"series": fmt.Sprintf("leaderelection_shards{election=%q}", election),
		"values": fmt.Sprint("30x", historyEnd/resolution),
	})
	for n, sample := range c.targets {
		values := slices.Repeat([]string{noSample}, historyEnd/resolution)
		for at := rng.IntN(interval/resolution) * resolution; at < historyEnd; at += interval {
			values[at/resolution] = sample(at, interval)
		}
		series = append(series, map[string]string{
			"series": fmt.Sprintf(`leaderelection_%s{election=%q,instance="%d"}`, c.metric, election, n),
			"values": strings.Join(values, " "),
		})
	}
	return series
}

// withLateSamples shortens the ranges and offsets of expr, because promtool cannot deliver a sample late.
func withLateSamples(t *testing.T, expr string, lag time.Duration) string {
	pattern := regexp.MustCompile(`(\[|offset )(\d+[smh])`)
	return pattern.ReplaceAllStringFunc(expr, func(match string) string {
		parts := pattern.FindStringSubmatch(match)
		d, err := time.ParseDuration(parts[2])
		must.Succeed(t, err)
		return fmt.Sprintf("%s%dms", parts[1], max(1, (d-lag).Milliseconds()))
	})
}

func TestAlertPagesForLastingSplitsAndNotForHandovers(t *testing.T) {
	all := alerts(t)
	rule := all[slices.IndexFunc(all, func(a alert) bool { return a.Alert == "MoreThanOneLeader" })]
	for _, interval := range []int{15, 30, 60, 120} {
		t.Run(fmt.Sprintf("handovers/scrapes every %d s", interval), func(t *testing.T) {
			expectPages(t, rule, interval, handovers(interval), false)
		})
		for _, lag := range []time.Duration{0, 30 * time.Second, 70 * time.Second} {
			t.Run(fmt.Sprintf("splits/scrapes every %d s/%v late", interval, lag), func(t *testing.T) {
				late := rule
				late.Expr = withLateSamples(t, rule.Expr, lag)
				expectPages(t, late, interval, lastingSplits(), true)
			})
		}
	}
}

// expectPages checks that the rule fires for all cases, or for none.
func expectPages(t *testing.T, rule alert, interval int, cases []overlapCase, pages bool) {
	t.Helper()
	const hasFired = `group(last_over_time(ALERTS{alertstate="firing",election=%q}[1h]))`
	want := []any{}
	if pages {
		want = append(want, map[string]any{"labels": "{}", "value": 1})
	}
	const seeds = 2
	series := make([]map[string]string, 0, seeds*len(cases))
	queries := make([]any, 0, seeds*len(cases))
	for _, c := range cases {
		for seed := range uint64(seeds) {
			election := fmt.Sprintf("%s with %s, seed %d", c.metric, c.name, seed)
			series = append(series, c.series(election, interval, rand.New(rand.NewPCG(seed, 0)))...)
			queries = append(queries, map[string]any{
				"expr":        fmt.Sprintf(hasFired, election),
				"eval_time":   fmt.Sprint(historyEnd, "s"),
				"exp_samples": want,
			})
		}
	}
	rules := writeJSON(t, map[string]any{"groups": []any{map[string]any{
		"name":  "test",
		"rules": []any{map[string]any{"alert": rule.Alert, "expr": rule.Expr, "for": rule.For}},
	}}})
	test := writeJSON(t, map[string]any{
		"rule_files":          []string{rules},
		"evaluation_interval": evaluationInterval(t, rule.Alert),
		"tests":               []any{map[string]any{"interval": fmt.Sprint(resolution, "s"), "input_series": series, "promql_expr_test": queries}},
	})
	promtool := servertest.Program(t, "promtool", "apt-get install prometheus")
	if out, err := exec.Command(promtool, "test", "rules", test).CombinedOutput(); err != nil {
		t.Errorf("promtool failed with %v:\n%s", err, out)
	}
}

func writeJSON(t *testing.T, value any) (path string) {
	t.Helper()
	data, err := json.Marshal(value)
	must.Succeed(t, err)
	path = filepath.Join(t.TempDir(), "file.json")
	must.Succeed(t, os.WriteFile(path, data, 0o600))
	return path
}
