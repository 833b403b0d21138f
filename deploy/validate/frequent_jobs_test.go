package validate

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// A job succeeds every time for an hour. JobNotDone fires in that hour if, and only if, the command
// calls the job overdue. Prometheus evaluates the rule 12 s after a scrape.
func TestAlertAgreesWithTheCommandLineAboutFrequentJobs(t *testing.T) {
	promtool := servertest.Program(t, "promtool", "apt-get install prometheus")
	rules, err := filepath.Abs(rulesFile)
	must.Succeed(t, err)
	for _, job := range []frequentJob{
		{every: 1}, {every: 5}, {every: 60},
		{every: 10, takes: 25}, {every: 60, takes: 130}, {every: 60, takes: 200}, {every: 60, takes: 280}, {every: 60, takes: 400},
	} {
		t.Run(fmt.Sprintf("%+v", job), func(t *testing.T) {
			series, wasOverdue := job.scrape()
			want := []any{}
			if wasOverdue {
				want = append(want, map[string]any{"labels": "{}", "value": 1})
			}
			const hasFired = `count(count_over_time(ALERTS{alertname="JobNotDone",alertstate="firing"}[1h]))`
			path := writeJSON(t, map[string]any{
				"rule_files": []string{rules}, "evaluation_interval": evaluationInterval(t, "JobNotDone"),
				"tests": []any{map[string]any{
					"interval": "3s", "input_series": series,
					"promql_expr_test": []any{map[string]any{"expr": hasFired, "eval_time": "1h", "exp_samples": want}},
				}},
			})
			if out, err := exec.Command(promtool, "test", "rules", path).CombinedOutput(); err != nil {
				t.Errorf("the command calls the job overdue: %t, but the alert disagrees: %v\n%s", wasOverdue, err, out)
			}
		})
	}
}

// frequentJob is a job that takes no time, or longer than its interval. Both are in seconds.
type frequentJob struct{ every, takes int64 }

// scrape returns an hour of the job's metrics, and whether the command called the job overdue.
func (j frequentJob) scrape() (series []map[string]string, wasOverdue bool) {
	values := map[string]string{}
	step, per := max(j.every, j.takes), time.Duration(j.every)*time.Second/2
	for now := int64(3); now < 3600; now += 15 {
		began := max(0, now/step*step-j.takes)
		due := began / j.every * j.every
		found := contract.Inspection{State: contract.State{Run: &contract.Run{Began: time.Unix(due, 0), Per: per}}}
		isLeader := 0
		if j.takes > 0 {
			found.Leader, isLeader = &contract.Leader{}, 1
		}
		wasOverdue = wasOverdue || found.Overdue().Unix() < now
		for name, value := range map[string]any{
			"is_leader": isLeader, "job_per_seconds": per.Seconds(),
			"job_last_run_timestamp_seconds": began, "job_next_due_timestamp_seconds": due + j.every,
		} {
			values[name] += fmt.Sprintf("_ %v _ _ _ ", value)
		}
	}
	for name, samples := range values {
		series = append(series, map[string]string{"series": "leaderelection_" + name + `{election="sync",instance="a"}`, "values": samples})
	}
	return series, wasOverdue
}
