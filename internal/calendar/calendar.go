// Package calendar determines the hour, day, week or month that a run of a job belongs to.
package calendar

import (
	"fmt"
	"math"
	"time"

	"example.com/leaderelection/contract"
)

// These sentinel values are passed in place of a job's duration to select a calendar period. They
// are so far below zero that no calculation produces them by accident.
const (
	Hour time.Duration = math.MinInt64 + 1 + iota //nolint:revive // the name is not a unit suffix
	Day
	Week
	Month
)

// Unit describes a kind of calendar period.
type Unit struct {
	Name string
	Half time.Duration // half a period: how long a run counts as done if its period is unknown
	due  string        // an example of a due time, for error messages
}

// Units maps [Hour], [Day], [Week] and [Month] to their descriptions.
var Units = map[time.Duration]Unit{
	Hour:  {"hour", 30 * time.Minute, ":30"},
	Day:   {"day", 12 * time.Hour, "23:30"},
	Week:  {"week", 84 * time.Hour, "Sun 23:30"},
	Month: {"month", 15 * 24 * time.Hour, "15 23:30"},
}

// earlyTolerance is how long before its due time a call still counts toward the upcoming period.
// Timers can fire slightly early, and the scheduler can run on a machine with a different clock.
// Without the tolerance, such a call would belong to the previous period and the job would be
// skipped.
const earlyTolerance = 10 * time.Second

// PeriodAt returns the calendar period (hour, day, week or month) for a run of a job that is
// requested at the time now. It uses the time zone of now.
//
// The per argument selects the kind of period, and must be a key of [Units]. The due argument is
// when the job is scheduled within each period, in the format of leaderelection.WithDue, or "" if
// that is unknown. PeriodAt returns an error if due is malformed.
func PeriodAt(now time.Time, per time.Duration, due string) (contract.Period, error) {
	after, ok := parseDue(per, due)
	if !ok {
		return contract.Period{}, fmt.Errorf("invalid due time for a job that runs once per %s: got %q, want a time like %q%s", Units[per].Name, due, Units[per].due, hints[per])
	}
	if due == "" && per == Hour {
		now = now.UTC()
	}
	// n is an offset in periods from the calendar period that contains now. Start with one that is
	// certainly in the future and search backward.
	n := 2
	from, wall := dueTime(now, per, n, after)
	for from.After(now) {
		n--
		from, wall = dueTime(now, per, n, after)
	}
	period := contract.Period{From: from.UTC(), Called: now.UTC(), Name: wall.Format("2006-01-02T15:04")}
	if due != "" {
		next, _ := dueTime(now, per, n+1, after)
		if next.Sub(now) <= earlyTolerance {
			return PeriodAt(next.In(now.Location()), per, due)
		}
		period.Next = next.UTC()
	}
	return period, nil
}

// dueTime returns when a job is due in the period that is n periods after the current one; n can be
// zero or negative. It returns both the actual instant and the scheduled wall-clock time. The after
// argument is the offset of the due time from the start of the period.
func dueTime(now time.Time, per time.Duration, n int, after time.Duration) (instant, wall time.Time) {
	year, month, day := now.Date()
	switch per {
	case Hour:
		// Use UTC hours, or an hour would be skipped when daylight saving time ends. Only the minute
		// is local, as in a crontab.
		_, offset := now.Zone()
		wall = now.UTC().Truncate(time.Hour).Add(time.Duration(n)*time.Hour + after)
		return wall.Add(-(time.Duration(offset)*time.Second + 24*time.Hour) % time.Hour), wall
	case Week:
		day += 7*n - sinceMonday(now.Weekday())
	case Month:
		month, day = month+time.Month(n), 1
	default:
		day += n
	}
	wall = time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Add(after)
	return firstOccurrence(wall, now.Location()), wall
}

func sinceMonday(day time.Weekday) int { return (int(day) + 6) % 7 }

// firstOccurrence returns the first instant at which clocks in loc show the given wall-clock time
// or jump past it, which is when cron starts a job. If the time is ambiguous because of daylight
// saving time, [time.Date] can pick the other instant, which is an hour too late.
func firstOccurrence(wall time.Time, loc *time.Location) time.Time {
	before := wall.Add(-24 * time.Hour).In(loc)
	inZoneOf := func(zone time.Time) time.Time {
		_, offset := zone.Zone()
		return wall.Add(-time.Duration(offset) * time.Second)
	}
	switch _, change := before.ZoneBounds(); {
	case change.IsZero() || inZoneOf(before).Before(change):
		return inZoneOf(before)
	case inZoneOf(change).Before(change):
		return change
	default:
		return inZoneOf(change)
	}
}
