package calendar

import (
	"math/rand/v2"
	"testing"
	"time"
	_ "time/tzdata"

	"example.com/leaderelection/internal/testkit/must"
)

func place(t testing.TB, name string) *time.Location {
	t.Helper()
	found, err := time.LoadLocation(name)
	must.Succeed(t, err)
	return found
}

func TestPeriodAt(t *testing.T) {
	const layout = "2006-01-02 15:04 -0700"
	for _, test := range []struct {
		per                        time.Duration
		due, zone, now, from, next string
	}{
		{Day, "", "Europe/Berlin", "2026-12-25 00:00 +0100", "2026-12-25 00:00 +0100", ""},
		{Day, "", "Pacific/Kiritimati", "2026-12-25 23:59 +1400", "2026-12-25 00:00 +1400", ""},
		{Day, "23:30", "Europe/Berlin", "2026-12-25 08:00 +0100", "2026-12-24 23:30 +0100", "2026-12-25 23:30 +0100"},
		{Day, "2:30", "Europe/Berlin", "2026-03-29 03:00 +0200", "2026-03-29 03:00 +0200", "2026-03-30 02:30 +0200"}, // there is no 02:30
		// 02:30 occurs twice.
		{Day, "02:30", "Europe/Berlin", "2026-10-25 02:10 +0100", "2026-10-25 02:30 +0200", "2026-10-26 02:30 +0100"},
		{Day, "01:30", "America/New_York", "2026-11-01 01:30 -0400", "2026-11-01 01:30 -0400", "2026-11-02 01:30 -0500"},
		{Day, "", "America/Havana", "2026-03-08 01:00 -0400", "2026-03-08 01:00 -0400", ""}, // there is no midnight
		{Hour, "", "Europe/Berlin", "2026-10-25 02:10 +0100", "2026-10-25 02:00 +0100", ""},
		{Hour, "", "Asia/Kolkata", "2026-12-25 10:00 +0530", "2026-12-25 09:30 +0530", ""},
		{Hour, ":15", "Asia/Kolkata", "2026-12-25 10:14 +0530", "2026-12-25 09:15 +0530", "2026-12-25 10:15 +0530"},
		{Day, "10:00", "Asia/Kolkata", "2026-12-25 10:00 +0530", "2026-12-25 10:00 +0530", "2026-12-26 10:00 +0530"},
		{Week, "Mon 0:00", "UTC", "2026-12-28 08:00 +0000", "2026-12-28 00:00 +0000", "2027-01-04 00:00 +0000"},
		{Week, "", "UTC", "2027-01-03 23:59 +0000", "2026-12-28 00:00 +0000", ""},
		{Week, " sunday  02:00 ", "UTC", "2026-12-28 08:00 +0000", "2026-12-27 02:00 +0000", "2027-01-03 02:00 +0000"},
		{Month, "", "UTC", "2028-02-29 12:00 +0000", "2028-02-01 00:00 +0000", ""},
		{Month, "28 02:00", "UTC", "2027-01-27 12:00 +0000", "2026-12-28 02:00 +0000", "2027-01-28 02:00 +0000"},
	} {
		parse := func(text string) time.Time { at, _ := time.Parse(layout, text); return at } // "" is the zero time
		now := parse(test.now).In(place(t, test.zone))
		if got, err := PeriodAt(now, test.per, test.due); err != nil || !got.From.Equal(parse(test.from)) || !got.Next.Equal(parse(test.next)) || !got.Called.Equal(now) {
			t.Errorf("%+v: PeriodAt = %+v, %v; want the period given in the test case", test, got, err)
		}
	}
}

func TestDueTimesThatAreRefused(t *testing.T) {
	for per, texts := range map[time.Duration][]string{
		Hour:  {"30", "1:30", ":60", " ", ":30 :30", "Sun :30"},
		Day:   {"24:00", "2330", ":30", "11:30pm", "Sun 23:30", "15 23:30"},
		Week:  {"23:30", "Son 23:30", "1 23:30", "Sun 1 23:30"},
		Month: {"23:30", "0 23:30", "29 23:30", "-9223372036854775808 23:30", "Sun 23:30", "1 1 23:30"},
	} {
		for _, due := range texts {
			if got, err := PeriodAt(time.Now(), per, due); err == nil {
				t.Errorf("each %s at %q: %+v", Units[per].Name, due, got)
			}
		}
	}
}

// Periods must be contiguous, even in zones whose clocks change at midnight or by half an hour.
func FuzzPeriodAt(f *testing.F) {
	zones := []*time.Location{place(f, "Europe/Berlin"), place(f, "America/Havana"), place(f, "Australia/Lord_Howe"), place(f, "America/St_Johns")}
	dice := rand.New(rand.NewPCG(1, 2))
	for per, unit := range Units {
		for range 50 {
			f.Add(uint8(per-Hour), uint8(dice.IntN(4)), dice.Uint32(), unit.due)
		}
	}
	f.Fuzz(func(t *testing.T, unit, zone uint8, seconds uint32, due string) {
		per, in := Hour+time.Duration(unit%4), zones[zone%4]
		now := time.Unix(1767225600+int64(seconds), 0).In(in)
		period, err := PeriodAt(now, per, due)
		if err != nil || due == "" || per == Hour && zone%4 == 2 { // there, the minutes of the hour change
			return
		}
		last, _ := PeriodAt(period.Next.Add(-earlyTolerance-1).In(in), per, due)
		next, _ := PeriodAt(period.Next.Add(-earlyTolerance).In(in), per, due)
		if period.From.After(now.Add(earlyTolerance)) || next.Called.Before(next.From) || !period.Next.After(now) || !last.From.Equal(period.From) || !next.From.Equal(period.Next) {
			t.Errorf("at %v: %+v, at its end %+v, and then %+v", now, period, last, next)
		}
	})
}
