//go:build unix

package run

import (
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/testkit/must"
)

func TestASkipIsExplainedOnlyIfTheRunMayHaveBeenDue(t *testing.T) {
	const day, year = 24 * time.Hour, 365 * 24 * time.Hour
	evening := time.Date(2027, time.January, 31, 22, 0, 1, 0, time.UTC) // a Sunday
	per := func(unit time.Duration) jobOptions {
		schedule, err := calendar.ForUnit(unit, "")
		must.Succeed(t, err)
		return jobOptions{per: unit, schedule: schedule}
	}
	on := func(expression string) jobOptions {
		schedule, err := crontab.Parse(expression)
		must.Succeed(t, err)
		return jobOptions{per: leaderelection.PerSchedule, schedule: schedule}
	}
	daily, nightly := per(leaderelection.PerDay), on("0 22 * * *")
	for name, test := range map[string]struct {
		job        jobOptions
		shift      time.Duration // of this start from the evening
		gap        time.Duration // between the start of the other run and this start
		done, busy string        // parts of the explanations; "" for none
	}{
		"lost the race":                 {daily, 0, 2 * time.Minute, "", ""},
		"the store's clock is ahead":    {daily, 0, -time.Hour, "", ""},
		"repeated in the morning":       {daily, 0, 13 * time.Hour, "use --schedule", "13h0m0s"},
		"repeated shortly before":       {daily, 0, 20 * time.Minute, "once per day", "--no-wait"},
		"a second before midnight":      {daily, 2*time.Hour - 2*time.Second, day, "use --schedule", "--no-wait"},
		"monthly":                       {per(leaderelection.PerMonth), 0, 20 * time.Minute, "once per month", "--no-wait"},
		"catching up":                   {nightly, 9 * time.Hour, 9 * time.Hour, "", ""},
		"yesterday's run still running": {nightly, 0, day, "", "24h0m0s"},
		"too early":                     {nightly, -21 * time.Second, day - 21*time.Second, "20s before the job is due", ""},
		"polling every minute":          {nightly, -time.Minute, day - time.Minute, "", ""},
		"late, for every minute":        {on("* * * * *"), 30 * time.Second, 30 * time.Second, "", ""},
		"half of the interval":          {jobOptions{per: 150 * time.Second}, 0, time.Minute, "", ""},
		"the whole interval":            {jobOptions{per: 5 * time.Minute}, 0, 299 * time.Second, "once per 5m0s", "4m59s"},
		"repeated, with a duration":     {jobOptions{per: 12 * time.Hour}, 0, 4 * time.Hour, "use --schedule", "--no-wait"},
		"a migration":                   {jobOptions{per: year}, 0, 40 * day, "", "--no-wait"},
	} {
		job := test.job
		job.requested = evening.Add(test.shift)
		began := job.requested.Add(-test.gap)
		for _, explanation := range [][2]string{{job.whySkipped(began), test.done}, {job.whyNotWaiting(began), test.busy}} {
			if got, want := explanation[0], explanation[1]; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: got the explanation %q, want %q", name, got, want)
			}
		}
	}
}
