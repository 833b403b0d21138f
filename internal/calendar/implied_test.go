package calendar_test

import (
	"testing"
	"time"

	"example.com/leaderelection/internal/calendar"
)

func TestTheFormOfADueTimeImpliesThePeriod(t *testing.T) {
	for due, want := range map[string]time.Duration{
		":30": calendar.Hour, "23:30": calendar.Day, "2:00": calendar.Day, "Sun 23:30": calendar.Week, "monday 00:00": calendar.Week, "15 23:30": calendar.Month,
		"": 0, " ": 0, "30": 0, "24:00": 0, "29 23:30": 0, "Sun": 0, "Sun :30": 0,
	} {
		if got, ok := calendar.ImpliedBy(due); got != want || ok != (want != 0) {
			t.Errorf("%q: got %q, %v, want %q", due, calendar.Units[got].Name, ok, calendar.Units[want].Name)
		}
	}
}

func FuzzImpliedBy(f *testing.F) {
	for _, due := range []string{":30", "23:30", "Sun 23:30", "15 23:30"} {
		f.Add(due)
	}
	f.Fuzz(func(t *testing.T, due string) {
		implied, _ := calendar.ImpliedBy(due)
		for per, unit := range calendar.Units {
			if _, err := calendar.ForUnit(per, due); due != "" && (err == nil) != (per == implied) {
				t.Errorf("%q implies %q, but for each %s the error is %v", due, calendar.Units[implied].Name, unit.Name, err)
			}
		}
	})
}
