// Package calendar says to which hour, day, week or month a run of a job belongs.
package calendar

import (
	"fmt"
	"math"
	"time"

	"example.com/leaderelection/contract"
)

// These stand where a job's duration would. No calculation yields them by mistake.
const (
	Hour time.Duration = math.MinInt64 + 1 + iota //nolint:revive // it names no unit of a number
	Day
	Week
	Month
)

// Unit is one of them.
type Unit struct {
	Name string
	Half time.Duration // for so long a run counts whose period isn't known
	due  string        // an example, which has the form of all
}

// Units has them all.
var Units = map[time.Duration]Unit{
	Hour:  {"hour", 30 * time.Minute, ":30"},
	Day:   {"day", 12 * time.Hour, "23:30"},
	Week:  {"week", 84 * time.Hour, "Sun 23:30"},
	Month: {"month", 15 * 24 * time.Hour, "15 23:30"},
}

// early is by how much a call may come before it is due. Timers fire a little early, and the scheduler's clock may be
// another machine's. The job would be left out then, as one of the period before.
const early = 10 * time.Second

// PeriodAt returns the period of a call at now, in the time zone of now. per is one of Units. due is as
// leaderelection.WithDue says, "" if it isn't known.
func PeriodAt(now time.Time, per time.Duration, due string) (contract.Period, error) {
	after, ok := parseDue(per, due)
	if !ok {
		return contract.Period{}, fmt.Errorf("a job of each %s can't be due at %q: write it like %q%s", Units[per].Name, due, Units[per].due, hints[per])
	}
	_, offset := now.Zone()
	if per == Hour && due != "" { // the minute is that of the clock on the wall, as in a crontab
		after -= time.Duration(offset) * time.Second % time.Hour
	}
	n := 2 // so many periods from that of now without a due time: the first is surely too late
	for begin(now, per, n, after).After(now) {
		n--
	}
	period := contract.Period{From: begin(now, per, n, after).UTC(), Called: now.UTC()}
	if due != "" {
		period.Next = begin(now, per, n+1, after).UTC()
		if period.Next.Sub(now) <= early {
			return PeriodAt(period.Next.In(now.Location()), per, due)
		}
	}
	return period, nil
}

// begin is when a job is due in the nth period from now: so long after its beginning, by the clock on the wall.
func begin(now time.Time, per time.Duration, n int, after time.Duration) time.Time {
	year, month, day := now.Date()
	switch per {
	case Hour: // that of UTC, or one would be missing when summer time ends
		return now.Truncate(time.Hour).Add(time.Duration(n)*time.Hour + after)
	case Week:
		day += 7*n - sinceMonday(now.Weekday())
	case Month:
		month, day = month+time.Month(n), 1
	default:
		day += n
	}
	return firstShows(time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Add(after), now.Location())
}

func sinceMonday(day time.Weekday) int { return (int(day) + 6) % 7 }

// firstShows is when the clocks of a place first show that time, or jump over it: then cron starts a job.
// time.Date may choose the other one of two, and an hour too late.
func firstShows(shown time.Time, place *time.Location) time.Time {
	before := shown.Add(-24 * time.Hour).In(place)
	by := func(zone time.Time) time.Time {
		_, offset := zone.Zone()
		return shown.Add(-time.Duration(offset) * time.Second)
	}
	switch _, change := before.ZoneBounds(); {
	case change.IsZero() || by(before).Before(change):
		return by(before)
	case by(change).Before(change):
		return change
	default:
		return by(change)
	}
}
