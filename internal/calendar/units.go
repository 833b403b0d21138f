package calendar

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// These sentinel values are passed in place of a job's duration to select a calendar period, or the
// election's own schedule. They are so far below zero that no calculation produces them by
// accident.
const (
	Hour time.Duration = math.MinInt64 + 1 + iota //nolint:revive // the name is not a unit suffix
	Day
	Week
	Month
	Scheduled
)

// Unit describes a kind of calendar period. A run belongs to the period in which it was requested,
// so a late run does not suppress the next one. If instances are in different time zones, a job
// still runs once for each date, and an instance that skips it logs a warning.
//
// Periods, including those of a schedule, cannot be compared if the last run was recorded without
// one, or if a machine's clock differs from the store's by more than one period. The job is then
// skipped if its last run started within half a period.
type Unit struct {
	Name string
	Half time.Duration // half a period: how long a run counts as done if its period is unknown
	due  string        // an example of a due time, for error messages
}

// Units maps [Hour], [Day], [Week] and [Month] to their descriptions.
var Units = map[time.Duration]Unit{
	Hour:  {"hour", perOfHourly, ":30"},
	Day:   {"day", day / 2, "23:30"},
	Week:  {"week", 7 * day / 2, "Sun 23:30"},
	Month: {"month", 15 * day, "15 23:30"},
}

// ForUnit returns the schedule of a job that runs once per hour, day, week or month.
//
// The per argument must be a key of [Units]. The due argument is when the job is scheduled within
// each period, in the format of leaderelection.WithDue, or "" if that is unknown. ForUnit returns an
// error if due is malformed.
func ForUnit(per time.Duration, due string) (WallClock, error) {
	offset, ok := parseDue(per, due)
	if !ok {
		return WallClock{}, fmt.Errorf("invalid due time for a job that runs once per %s: got %q, want a time like %q%s", Units[per].Name, due, Units[per].due, hints[per])
	}
	return WallClock{
		After:    func(wall time.Time) time.Time { return startOfNext(per, wall.Add(-offset)).Add(offset) },
		Wildcard: per == Hour,
		per:      Units[per].Half, dueUnknown: due == "", inUTC: per == Hour && due == "",
	}, nil
}

// startOfNext returns the start of the first hour, day, week or month after wall, which is in UTC.
func startOfNext(per time.Duration, wall time.Time) time.Time {
	if per == Month {
		return time.Date(wall.Year(), wall.Month()+1, 1, 0, 0, 0, 0, time.UTC)
	}
	length := 2 * Units[per].Half
	return wall.Truncate(length).Add(length) // Truncate counts from the zero time, which is a Monday
}

// ImpliedBy returns the key of [Units] that the form of a due time implies, such as [Hour] for
// ":30" and [Week] for "Sun 23:30". It returns false if due is not valid for any period.
func ImpliedBy(due string) (per time.Duration, ok bool) {
	for per := range Units { // no due time is valid for two periods
		if _, ok := parseDue(per, due); ok && due != "" {
			return per, true
		}
	}
	return 0, false
}

// hints holds text that follows the example in the error for an invalid due time.
var hints = map[time.Duration]string{Month: ", with a day from 1 to 28"}

// parseDue parses a due time and returns its wall-clock offset from the start of the period.
func parseDue(per time.Duration, due string) (after time.Duration, ok bool) {
	words := strings.Fields(due)
	days := 0
	switch {
	case due == "":
		return 0, true
	case len(words) == 1 && per == Hour && words[0][0] == ':':
		words[0] = "0" + words[0]
	case len(words) == 1 && per == Day:
	case len(words) == 2 && per == Week:
		days = weekday(words[0])
	case len(words) == 2 && per == Month:
		day, _ := strconv.Atoi(words[0]) // an invalid number yields a value that is rejected below
		days = max(day, 0) - 1
	default:
		return 0, false
	}
	at, err := time.Parse("15:04", words[len(words)-1])
	return time.Duration((days*24+at.Hour())*60+at.Minute()) * time.Minute, err == nil && days >= 0 && days < 28
}

// weekday parses the name of a day and returns its index, with Monday as 0. It returns -1 for any
// other word.
func weekday(word string) int {
	for day := range time.Weekday(7) {
		if strings.EqualFold(word, day.String()) || strings.EqualFold(word, day.String()[:3]) {
			return (int(day) + 6) % 7
		}
	}
	return -1
}
