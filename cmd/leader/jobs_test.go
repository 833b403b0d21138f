//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/page"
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
				if got := doneBy("vm-1", leaderelection.Run{Began: began, Ended: began.Add(test.took)}, 24*time.Hour); got != test.want {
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

// machineWithCron has the settings and the crontab of docs/jobs.md.
type machineWithCron struct {
	home string
	line string
}

// newMachineWithCron puts the programs and the settings into a folder, instead of /usr and /etc.
func newMachineWithCron(t *testing.T, url, job string) machineWithCron {
	t.Helper()
	const manual, atTwo = "../../docs/jobs.md", "0 2 * * *"
	line := strings.TrimSpace(strings.TrimPrefix(page.Block(t, manual, atTwo), atTwo))
	store, _, _ := strings.Cut(page.Block(t, manual, "store: "), "redis://")
	m := machineWithCron{home: t.TempDir()}
	m.line = regexp.MustCompile(`/usr(/local)?/bin/`).ReplaceAllLiteralString(line, m.home+"/")
	m.install(t, ".config/leader/config.yaml", store+url+"\n")
	m.install(t, "leader", fmt.Sprintf("#!/bin/sh\n%s=1 %s=clock exec '%s' \"$@\"\n", beLeader, clockFile, os.Args[0]))
	m.install(t, "send-invoices", "#!/bin/sh\nexec sh '"+job+"'\n")
	return m
}

func (m machineWithCron) install(t *testing.T, name, text string) {
	t.Helper()
	write(t, m.home, name, text, 0o700)
}

// cron runs the line as cron does, and returns the mail, "" for none.
func (m machineWithCron) cron(t *testing.T) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*testPatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", m.line)
	cmd.Dir = m.home
	cmd.Env = []string{"HOME=" + m.home, "LOGNAME=root", "SHELL=/bin/sh", "PATH=/usr/bin:/bin"}
	cmd.WaitDelay = testPatience
	printed, _ := cmd.CombinedOutput() // cron looks at no exit status
	if ctx.Err() != nil {
		t.Errorf("%s\nhas not ended", m.line)
	}
	return string(printed)
}

// Three machines have the crontab of docs/jobs.md. The nights pass by the clock of the store. In the morning, somebody
// who was asleep reads the mails and asks leader status.
func TestAWeekOfNights(t *testing.T) {
	t.Parallel()
	server, dir := settledRedis(t), t.TempDir()
	job, ran := filepath.Join(dir, "job"), filepath.Join(dir, "ran")
	var machines [3]machineWithCron
	for i := range machines {
		machines[i] = newMachineWithCron(t, server.URL(), job)
	}
	const missing = `cannot execute the command: .*send-invoices.*\n`
	for _, night := range []struct {
		name   string
		before func()
		job    string
		runs   int
		mails  []string // expressions
		status string
	}{
		{name: "all is well", job: "echo sending", runs: 1, status: "exit status 0"},
		{name: "the job fails", job: "echo sending; echo 'no paper' >&2; exit 3", runs: 1, mails: []string{`^sending\nno paper\n[^\n]* exit status 3\n$`}, status: "failed: exit status 3"},
		{name: "the store is away at first", before: func() {
			server.SetError("LOADING Redis is loading the dataset in memory")
			time.AfterFunc(time.Second, func() { server.SetError("") })
		}, job: "echo sending", runs: 1, status: "exit status 0"},
		{name: "leader is killed while the job runs", job: `[ $(wc -l <"$RAN") = 2 ] || { read -r _ _ _ leader _ </proc/$PPID/stat; kill -KILL $leader; sleep 60; }`, runs: 2, status: "exit status 0"},
		{name: "the clock of the machine is set ahead that runs the job", job: `echo "$(date +%s)000000000 3600000000000" >clock; sleep 1`, runs: 1, status: "exit status 0"},
		{name: "a machine lacks the program", before: func() { _ = os.Remove(machines[0].home + "/send-invoices") }, job: "echo sending", runs: 1, mails: []string{missing}, status: "exit status 0"},
		{name: "all lack it, or what it needs", before: func() {
			_ = os.Remove(machines[1].home + "/send-invoices")
			machines[2].install(t, "send-invoices", "#!/no/such/interpreter\n")
		}, mails: []string{missing, missing, missing}, status: "failed: it could not run here: cannot execute"},
	} {
		server.SetClockBack(-24 * time.Hour)
		if night.before != nil {
			night.before()
		}
		write(t, dir, "ran", "", 0o600)
		write(t, dir, "job", fmt.Sprintf("RAN='%s'\necho ran >>\"$RAN\"\n%s\n", ran, night.job), 0o600)
		var mails [len(machines)]string
		var all sync.WaitGroup
		for i, machine := range machines {
			all.Go(func() { mails[i] = machine.cron(t) })
		}
		all.Wait()
		if runs, err := os.ReadFile(ran); strings.Count(string(runs), "ran\n") != night.runs {
			t.Errorf("%s: it ran %d times: %v", night.name, strings.Count(string(runs), "\n"), err)
		}
		wanted := night.mails
		for _, mail := range mails {
			mail = strings.TrimPrefix(mail, "Killed\n") // by the shell
			if mail != "" && (len(wanted) == 0 || !regexp.MustCompile(wanted[0]).MatchString(mail)) {
				t.Errorf("%s: a mail says %q", night.name, mail)
			} else if mail != "" {
				wanted = wanted[1:]
			}
		}
		server.SetClockBack(-6 * time.Hour)
		morning := callOn(server.URL(), "status", "--key", "invoices")
		if len(wanted) > 0 || (morning.status == statusLate) != strings.HasPrefix(night.status, failed) || !regexp.MustCompile(`^last run .*\(6h00m ago\), `+night.status).MatchString(morning.stdout) {
			t.Errorf("%s: %d mails are missing, and leader status ends with %d and says\n%s", night.name, len(wanted), morning.status, morning.stdout)
		}
		server.SetClockBack(6 * time.Hour)
	}
	server.SetClockBack(-27 * time.Hour)
	if morning := callOn(server.URL(), "status", "--key", "invoices"); morning.status != statusLate || !strings.Contains(morning.stdout, "\nnext run   overdue since ") {
		t.Errorf("no machine has started the job: leader status ends with %d and says\n%s", morning.status, morning.stdout)
	}
}
