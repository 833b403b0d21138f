//go:build unix

package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
)

func TestDoneByTellsYesterdaysRunFromTonights(t *testing.T) {
	const hint = "If the job is due again, --per 24h0m0s is too long.\n"
	for name, test := range map[string]struct {
		began, took time.Duration // before now
		want        string
	}{
		"tonight":                     {2 * time.Minute, 3 * time.Second, "done by vm-1 at 1999-12-31 23:58:00.000Z (2m00s ago), took 3.0s, exit status 0\n"},
		"yesterday":                   {24*time.Hour - time.Second, 3 * time.Second, "done by vm-1 at 1999-12-31 00:00:01.000Z (23h59m ago), took 3.0s, exit status 0\n" + hint},
		"a long run that was awaited": {13 * time.Hour, 13 * time.Hour, "done by vm-1 at 1999-12-31 11:00:00.000Z (13h00m ago), took 13h00m, exit status 0\n"},
		"the store's clock is ahead":  {-time.Minute, time.Second, "done by vm-1 at 2000-01-01 00:01:00.000Z (1.0s ago), took 1.0s, exit status 0\n"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // which begins with the year 2000
				began := time.Now().Add(-test.began)
				run := leaderelection.Run{Hostname: "vm-1", Began: began, Ended: began.Add(test.took)}
				if got := (jobOptions{per: 24 * time.Hour}).sayDone(new(runner), run); got != test.want {
					t.Errorf("it says\n%s, want\n%s", got, test.want)
				}
			})
		})
	}
}

// People ask whether the job has run, not who leads.
func TestStatusOfAJobBeginsWithItsLastRun(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 12, 20, 2, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		now    time.Duration // since the last run began
		failed bool
		leader *contract.Leader
		says   string
		status int
	}{
		"went well": {5 * time.Hour, false, nil, `
last run   2026-12-20 02:00:00.000Z (5h00m ago), exit status 0, by vm-1, took 3.0s
election   invoices
leader     nobody: the job is not running
`, 0},
		"failed": {5 * time.Hour, true, nil, `
last run   2026-12-20 02:00:00.000Z (5h00m ago), failed: exit status 3, by vm-1, took 3.0s
election   invoices
`, 1},
		"is overdue": {72 * time.Hour, false, nil, `
last run   2026-12-20 02:00:00.000Z (3 days ago), exit status 0, by vm-1, took 3.0s
next run   overdue since 2026-12-21 04:34:00.000Z (45h26m ago)
election   invoices
`, 1},
		"runs": {30 * time.Hour, false, &contract.Leader{InstanceID: "vm-2"}, `
last run        2026-12-20 02:00:00.000Z (30h00m ago), exit status 0, by vm-1, took 3.0s
election        invoices
leader          vm-2
`, 0},
		"hangs": {72 * time.Hour, false, &contract.Leader{InstanceID: "vm-2"}, `
last run        2026-12-20 02:00:00.000Z (3 days ago), exit status 0, by vm-1, took 3.0s
next run        overdue since 2026-12-21 20:10:00.000Z (29h50m ago)
election        invoices
leader          vm-2
`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := contract.Run{InstanceID: "vm-1", Began: began, Ended: began.Add(3 * time.Second), Per: 12 * time.Hour}
			if test.failed {
				run.Failed, run.Result = true, "exit status 3"
			}
			s := statusOf("invoices", contract.Inspection{State: contract.State{Term: 7, Now: began.Add(test.now), Run: &run, Leader: test.leader}})
			var text strings.Builder
			must.Succeed(t, asTable.write(&text, s, s.table))
			if !strings.HasPrefix("\n"+text.String(), test.says) {
				t.Errorf("it says\n%s, want\n%s", text.String(), test.says)
			}
			if status := s.exitStatus(); status != test.status {
				t.Errorf("exit status %d, want %d", status, test.status)
			}
		})
	}
}

func TestLimitsOfJobs(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"invoices=75h":                "invoices=75h0m0s",
		"reports=1h30m, invoices=75h": "invoices=75h0m0s,reports=1h30m0s",
		"a=b=1s":                      "a=b=1s",
		"75h":                         "name the job and the time, such as invoices=75h",
		"=75h":                        "name the job and the time, such as invoices=75h",
		"invoices=3d":                 `"3d" is no time such as 75h`,
		"invoices=-1h":                `"-1h" is no time such as 75h`,
	} {
		var l limits
		err := l.Set(value)
		got := l.String()
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", value, got, want)
		}
	}
}

// All who show jobs go by the limit that somebody has set for one.
func TestJobOfWeekdaysHasItsOwnLimit(t *testing.T) {
	t.Parallel()
	server := settledRedis(t)
	once(t, server.URL(), "--per", "12h", "--", "true").status()
	expect := func(by string, job *lastRun, want time.Duration) {
		t.Helper()
		if after := job.OverdueAt.Sub(job.Began); after != want {
			t.Errorf("by leader %s it is overdue %v after its last run, want %v", by, after, want)
		}
	}
	limit := []string{"--overdue-after", "invoices=75h,reports=1h"}
	const weekend, night = 75*time.Hour + 10*time.Minute, 26*time.Hour + 34*time.Minute
	status := func(args ...string) *lastRun {
		return askFor[status](t, server.URL(), 0, append([]string{"status", "--key", "invoices"}, args...)...).Job
	}
	expect("status", status(limit...), weekend)
	expect("status, without the limit", status(), night)
	expect("list", askFor[list](t, server.URL(), 0, append([]string{"list"}, limit...)...).Elections[0].Job, weekend)
}
