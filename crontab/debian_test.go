package crontab_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
)

var askCron = flag.Bool("cron", false, "rewrite testdata/debian.txt by running Debian's cron, which needs root and a C compiler")

var (
	byDate = []string{
		"0 2 * * 1-5", "0 2 * * 7", "0 2 * * 0", "0 2 * * 5-7", "0 2 * * 0-7/7", "0 2 * * */2", "0 2 * * 1-7/3", "0 2 * * sun,WED", "0 2 * * mon-fri/2",
		"0 2 31 * *", "0 2 */10 * *", "0 2 5-20/5 jan,Mar *", "0 2 1 feb-apr *", "0 2 1 */2 *", "07 08 09 * *", "0 2,14 1 * *",
		"0 2 13 * 5", "0 2 1-7 * mon", "0 2 */2 * 1", "0 2 1-31/2 * 1", "0 2 1-7 * */7", "0 2 1-31 * 1", "0 2 15 * 0-7", "0 2 */1 * 1", "0 2 *,5 * 1",
		"0 2 1 */12 *", "0 2 */31 * 1", "0 2 * * mon-wed/3", "*/60 */24 5-6/9,20 * *", "@weekly", "@monthly", "@yearly", "@annually",
	}
	byTime = []string{
		"30 2 * * *", "0 2 * * *", "0 3 * * *", "30 1 * * *", "0,30 2 * * *", "15 0-4 * * *", "0-59/20 1-3 * * *", "30 0 * * *", "30 23 * * *",
		"*/20 2 * * *", "*/25 * * * *", "30 * * * *", "0 */2 * * *", "@hourly", "@daily", "@midnight",
	}
)

// trials are periods through which cron runs. Those of a few hours contain a change of the clocks.
var trials = []struct {
	zone, from  string
	length      time.Duration
	expressions []string
}{
	{"UTC", "2026-12-30T00:00:30Z", 70 * 24 * time.Hour, byDate},
	{"Europe/Berlin", "2027-03-27T21:50:30Z", 6 * time.Hour, byTime},
	{"Europe/Berlin", "2027-10-30T21:50:30Z", 6 * time.Hour, byTime},
	{"America/Santiago", "2027-04-04T01:50:30Z", 4 * time.Hour, byTime}, // at midnight
	{"America/Santiago", "2027-09-05T01:50:30Z", 4 * time.Hour, byTime},
	{"Australia/Lord_Howe", "2027-04-03T13:50:30Z", 3 * time.Hour, byTime}, // by half an hour
	{"Australia/Lord_Howe", "2027-10-02T13:50:30Z", 3 * time.Hour, byTime},
}

// The file lists when Debian's cron 3.0pl1-162 started each expression, in minutes from the start
// of the trial.
func TestSchedulesFireWhenDebiansCronDoes(t *testing.T) {
	const file = "testdata/debian.txt"
	var ours, crons []string
	for _, trial := range trials {
		zone, err := time.LoadLocation(trial.zone)
		must.Succeed(t, err)
		from, err := time.Parse(time.RFC3339, trial.from)
		must.Succeed(t, err)
		until := from.Add(trial.length)
		line := func(expression string, times []time.Time) string {
			minutes := make([]int64, len(times))
			for i, at := range times {
				minutes[i] = at.Unix()/60 - from.Unix()/60
			}
			// Cron starts a job twice if the clock skips two of its times. That counts as one run.
			return fmt.Sprintf("%s %s %q %v", trial.zone, from.Format(time.DateOnly), expression, slices.Compact(minutes))
		}
		for _, expression := range trial.expressions {
			schedule, err := crontab.Parse(expression)
			must.Succeed(t, err)
			var times []time.Time
			for at := schedule.Next(from.In(zone)); at.Before(until) && len(times) < 1000; at = schedule.Next(at.In(zone)) {
				times = append(times, at)
			}
			ours = append(ours, line(expression, times))
		}
		if *askCron {
			for i, times := range runCron(t, trial.zone, from, until, trial.expressions) {
				crons = append(crons, line(trial.expressions[i], times))
			}
		}
	}
	if *askCron {
		must.Succeed(t, os.WriteFile(file, []byte(strings.Join(crons, "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(file)
	must.Succeed(t, err)
	crons = strings.Split(strings.TrimSpace(string(text)), "\n")
	if len(crons) != len(ours) {
		t.Fatalf("%s has %d lines, want %d: rewrite it with -cron", file, len(crons), len(ours))
	}
	for i, want := range crons {
		if ours[i] != want {
			t.Errorf("got  %s\nwant %s", ours[i], want)
		}
	}
}

// isolatedCron runs cron in a mount namespace that hides the machine's own crontabs.
const isolatedCron = `set -e
for dir in /run /etc/cron.d /var/spool/cron; do mount -t tmpfs -o mode=755 tmpfs "$dir"; done
mount --bind crontab /etc/crontab
mount --bind pam /etc/pam.d/cron
LD_PRELOAD=$PWD/clock.so exec /usr/sbin/cron -f`

// runCron returns the times at which Debian's cron starts each expression.
func runCron(t *testing.T, zone string, from, until time.Time, expressions []string) [][]time.Time {
	t.Helper()
	dir := t.TempDir()
	must.Run(t, exec.Command("cc", "-shared", "-fPIC", "-o", filepath.Join(dir, "clock.so"), "testdata/clock.c"))
	var table strings.Builder
	for i, expression := range expressions {
		fmt.Fprintf(&table, "%s root : %d\n", expression, i)
	}
	const pam = "auth required pam_permit.so\naccount required pam_permit.so\nsession required pam_permit.so\n"
	for name, text := range map[string]string{"crontab": table.String(), "pam": pam} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "sh", "-c", isolatedCron)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=/usr/bin:/bin", "TZ=" + zone, "LOG=" + dir + "/log", fmt.Sprint("FROM=", from.Unix()), fmt.Sprint("UNTIL=", until.Unix())}
	must.Run(t, cmd)
	log, err := os.ReadFile(dir + "/log")
	must.Succeed(t, err)
	starts := regexp.MustCompile(`(?m)^(\d+) CMD \(: (\d+)\)`).FindAllStringSubmatch(string(log), -1)
	if starts == nil {
		t.Fatalf("cron started no command:\n%s", log)
	}
	times := make([][]time.Time, len(expressions))
	for _, start := range starts {
		seconds, _ := strconv.ParseInt(start[1], 10, 64) // the pattern admits only digits
		i, _ := strconv.Atoi(start[2])
		times[i] = append(times[i], time.Unix(seconds, 0))
	}
	return times
}
