//go:build unix

package e2e

import (
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/testenv"
)

// Every command that shows jobs applies a job's --overdue-after limit.
func TestOverdueAfterOverridesAJobsLimit(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	once(t, server.URL(), "--per", "12h", "--", "true").status()
	expect := func(by string, job *report.LastRun, want time.Duration) {
		t.Helper()
		if after := job.OverdueAt.Sub(job.Began); after != want {
			t.Errorf("leader %s: got overdue %v after the last run, want %v", by, after, want)
		}
	}
	limit := []string{"--overdue-after", "invoices=75h,reports=1h"}
	const weekend, night = 75*time.Hour + 10*time.Minute, 26*time.Hour + 34*time.Minute
	status := func(args ...string) *report.LastRun {
		return askFor[report.Status](t, server.URL(), 0, append([]string{"status", "--key", "invoices"}, args...)...).Job
	}
	expect("status", status(limit...), weekend)
	expect("status, without the limit", status(), night)
	expect("list", askFor[report.List](t, server.URL(), 0, append([]string{"list"}, limit...)...).Elections[0].Job, weekend)
}
