//go:build unix

package run

import (
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/testkit/must"
)

func TestLaterRunIsDistinguishedFromARepeat(t *testing.T) {
	at := func(day, hour int) time.Time { return time.Date(2026, time.January, day, hour, 0, 0, 0, time.Local) }
	nightly, err := parseSchedule("0 2 * * *")
	must.Succeed(t, err)
	perDay, err := calendar.ForUnit(leaderelection.PerDay, "")
	must.Succeed(t, err)
	for name, test := range map[string]struct {
		schedule calendar.Schedule // nil for --per 12h
		run      leaderelection.Run
		want     bool
	}{
		"--schedule, a repeat":      {schedule: nightly, run: leaderelection.Run{Began: at(10, 3), NextDue: at(11, 2)}},
		"--schedule, a late repeat": {schedule: nightly, run: leaderelection.Run{Began: at(11, 3), NextDue: at(11, 2)}},
		"--schedule, the next run":  {schedule: nightly, run: leaderelection.Run{Began: at(11, 2), NextDue: at(12, 2)}, want: true},
		"--per day, a repeat":       {schedule: perDay, run: leaderelection.Run{Began: at(10, 23)}},
		"--per day, the next run":   {schedule: perDay, run: leaderelection.Run{Began: at(11, 1)}, want: true},
		"--per 12h, a repeat":       {run: leaderelection.Run{Began: at(10, 13)}},
		"--per 12h, the next run":   {run: leaderelection.Run{Began: at(10, 14)}, want: true},
		"a late repeat here":        {run: leaderelection.Run{Began: at(10, 14), Here: true}},
	} {
		o := jobOptions{schedule: test.schedule, per: 12 * time.Hour, requested: at(10, 2)}
		if got := o.isLaterRun(test.run); got != test.want {
			t.Errorf("%s: got a later run = %t, want %t", name, got, test.want)
		}
	}
}
