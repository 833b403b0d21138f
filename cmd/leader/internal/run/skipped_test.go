//go:build unix

package run

import (
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
)

func TestASkipIsExplainedOnlyIfTheRunMayHaveBeenDue(t *testing.T) {
	const day, year = 24 * time.Hour, 365 * 24 * time.Hour
	evening := time.Date(2027, time.January, 31, 22, 0, 1, 0, time.UTC) // a Sunday
	for name, test := range map[string]struct {
		job        jobOptions
		shift      time.Duration // of this start from the evening
		gap        time.Duration // between the start of the other run and this start
		done, busy string        // parts of the explanations; "" for none
	}{
		"lost the race":                 {jobOptions{per: leaderelection.PerDay}, 0, 2 * time.Minute, "", ""},
		"the store's clock is ahead":    {jobOptions{per: leaderelection.PerDay}, 0, -time.Hour, "", ""},
		"no key":                        {jobOptions{per: leaderelection.PerDay, due: "22:00", unnamed: true}, 0, 0, "its own --key", "its own --key"},
		"repeated in the morning":       {jobOptions{per: leaderelection.PerDay}, 0, 13 * time.Hour, `--due "22:00"`, "13h0m0s"},
		"repeated shortly before":       {jobOptions{per: leaderelection.PerDay}, 0, 20 * time.Minute, "the whole day", "--no-wait"},
		"a second before midnight":      {jobOptions{per: leaderelection.PerDay}, 2*time.Hour - 2*time.Second, day, `--due "00:00"`, "--no-wait"},
		"hourly":                        {jobOptions{per: leaderelection.PerHour}, 30 * time.Minute, 20 * time.Minute, `--due ":30"`, "--no-wait"},
		"weekly":                        {jobOptions{per: leaderelection.PerWeek}, 0, 6 * day, `--due "Sun 22:00"`, "--no-wait"},
		"on the last day of the month":  {jobOptions{per: leaderelection.PerMonth}, 0, 30 * day, `--due "28 22:00"`, "--no-wait"},
		"catching up with --due":        {jobOptions{per: leaderelection.PerDay, due: "22:00"}, 9 * time.Hour, 9 * time.Hour, "", ""},
		"yesterday's run still running": {jobOptions{per: leaderelection.PerDay, due: "22:00"}, 0, day, "", "24h0m0s"},
		"too early for --due":           {jobOptions{per: leaderelection.PerDay, due: "22:00"}, -21 * time.Second, day - 21*time.Second, "20s before --due", ""},
		"polling every minute":          {jobOptions{per: leaderelection.PerDay, due: "22:00"}, -time.Minute, day - time.Minute, "", ""},
		"half of the interval":          {jobOptions{per: 150 * time.Second}, 0, time.Minute, "", ""},
		"the whole interval":            {jobOptions{per: 5 * time.Minute}, 0, 299 * time.Second, "--per 5m0s is too long", "4m59s"},
		"repeated, with a duration":     {jobOptions{per: 12 * time.Hour}, 0, 4 * time.Hour, "use --due", "--no-wait"},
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
