package calendar

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

func place(t testing.TB, name string) *time.Location {
	t.Helper()
	found, err := time.LoadLocation(name)
	must.Succeed(t, err)
	return found
}

func periodAt(now time.Time, per time.Duration, due string) (contract.Period, error) {
	schedule, err := ForUnit(per, due)
	if err != nil {
		return contract.Period{}, err
	}
	job, err := JobAt(schedule, now)
	return job.Period, err
}

func TestPeriodsOfUnits(t *testing.T) {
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
		if got, err := periodAt(now, test.per, test.due); err != nil || !got.From.Equal(parse(test.from)) || !got.Next.Equal(parse(test.next)) || !got.Called.Equal(now) {
			t.Errorf("%+v: period = %+v, %v; want the period given in the test case", test, got, err)
		}
	}
}

func TestInvalidDueTimesAreRejected(t *testing.T) {
	for per, texts := range map[time.Duration][]string{
		Hour:  {"30", "1:30", ":60", " ", ":30 :30", "Sun :30"},
		Day:   {"24:00", "2330", ":30", "11:30pm", "Sun 23:30", "15 23:30"},
		Week:  {"23:30", "Son 23:30", "1 23:30", "Sun 1 23:30"},
		Month: {"23:30", "0 23:30", "29 23:30", "-9223372036854775808 23:30", "Sun 23:30", "1 1 23:30"},
	} {
		for _, due := range texts {
			if got, err := periodAt(time.Now(), per, due); err == nil {
				t.Errorf("once per %s at %q: got %+v, want an error", Units[per].Name, due, got)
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
		period, err := periodAt(now, per, due)
		if err != nil || due == "" {
			return
		}
		last, _ := periodAt(period.Next.Add(-earlyTolerance-1).In(in), per, due)
		next, _ := periodAt(period.Next.Add(-earlyTolerance).In(in), per, due)
		if period.From.After(now.Add(earlyTolerance)) || next.Called.Before(next.From) || !period.Next.After(now) || !last.From.Equal(period.From) || !next.From.Equal(period.Next) {
			t.Errorf("at %v: %+v, at its end %+v, and then %+v", now, period, last, next)
		}
	})
}

func utc(t *testing.T, text string) time.Time {
	t.Helper()
	if text == "" {
		return time.Time{}
	}
	at, err := time.Parse(time.DateTime, text)
	must.Succeed(t, err)
	return at
}

// These fields are compared with those of stored runs, so they must not change.
func TestStoredFieldsOfUnits(t *testing.T) {
	for _, test := range []struct {
		per            time.Duration
		due, zone, now string
		half           time.Duration
		name           string
	}{
		{Hour, "", "Asia/Kolkata", "2026-12-25 10:10:00", 30 * time.Minute, "2026-12-25T10:00"},
		{Hour, ":15", "Asia/Kolkata", "2026-12-25 09:45:00", 30 * time.Minute, "2026-12-25T10:15"},
		{Hour, ":15", "America/St_Johns", "2026-12-25 09:45:00", 30 * time.Minute, "2026-12-25T10:15"},
		{Hour, ":15", "America/Los_Angeles", "2026-12-25 10:15:00", 30 * time.Minute, "2026-12-25T10:15"},
		{Day, "", "Asia/Tokyo", "2026-12-25 16:00:00", 12 * time.Hour, "2026-12-26T00:00"},
		{Day, "02:30", "Europe/Berlin", "2026-03-29 01:00:00", 12 * time.Hour, "2026-03-29T02:30"}, // skipped by the clock
		{Week, "Sun 23:30", "UTC", "2026-12-28 00:00:00", 84 * time.Hour, "2026-12-27T23:30"},
		{Month, "15 02:00", "UTC", "2027-03-01 00:00:00", 360 * time.Hour, "2027-02-15T02:00"},
	} {
		schedule, err := ForUnit(test.per, test.due)
		must.Succeed(t, err)
		job, err := JobAt(schedule, utc(t, test.now).In(place(t, test.zone)))
		if err != nil || job.Per != test.half || job.Period.Name != test.name {
			t.Errorf("%+v: got Per %v, name %q, error %v", test, job.Per, job.Period.Name, err)
		}
	}
}

type scheduleFunc func(time.Time) time.Time

func (f scheduleFunc) Next(t time.Time) time.Time { return f(t) }

func every(interval time.Duration) scheduleFunc {
	return func(t time.Time) time.Time { return t.Truncate(interval).Add(interval) }
}

// listed returns a schedule that has only the given times.
func listed(t *testing.T, times ...string) scheduleFunc {
	return func(after time.Time) time.Time {
		for _, text := range times {
			if next := utc(t, text); next.After(after) {
				return next
			}
		}
		return time.Time{}
	}
}

// withinAYear returns a schedule that, like many cron libraries, gives up on a distant time.
func withinAYear(s Schedule) scheduleFunc {
	return func(after time.Time) time.Time {
		if next := s.Next(after); next.Sub(after) <= 365*day {
			return next
		}
		return time.Time{}
	}
}

func TestPeriodsOfASuppliedSchedule(t *testing.T) {
	const thursday, friday, monday, tuesday = "2027-01-07 02:00:00", "2027-01-08 02:00:00", "2027-01-11 02:00:00", "2027-01-12 02:00:00"
	weekdays := listed(t, thursday, friday, monday, tuesday)
	for name, test := range map[string]struct {
		schedule        Schedule
		now, from, next string
		per             time.Duration
	}{
		"before a long gap":     {weekdays, friday, friday, monday, 12 * time.Hour},
		"during the gap":        {weekdays, "2027-01-10 23:00:00", friday, monday, 12 * time.Hour},
		"after the gap":         {weekdays, monday, monday, tuesday, 12 * time.Hour},
		"ten seconds early":     {weekdays, "2027-01-11 01:59:50", monday, tuesday, 12 * time.Hour},
		"too early":             {weekdays, "2027-01-11 01:59:49.999999999", friday, monday, 12 * time.Hour},
		"just before its end":   {weekdays, "2027-01-12 01:59:55", monday, tuesday, 12 * time.Hour},
		"before its first time": {weekdays, "2027-01-07 01:00:00", "2017-01-09 01:00:00", thursday, Horizon / 2},
		"early for 4 seconds":   {every(4 * time.Second), "2027-01-07 02:00:03", "2027-01-07 02:00:04", "2027-01-07 02:00:08", 2 * time.Second},
		"late for 4 seconds":    {every(4 * time.Second), "2027-01-07 02:00:02.9", thursday, "2027-01-07 02:00:04", 2 * time.Second},
		"milliseconds":          {every(2 * time.Millisecond), thursday, thursday, "2027-01-07 02:00:00.002", time.Millisecond},
		"limited search":        {withinAYear(weekdays), thursday, thursday, friday, 12 * time.Hour},
		"after a burst": {listed(t, "2027-01-07 01:00:00", "2027-01-07 01:59:00", thursday, monday),
			friday, thursday, monday, 30 * time.Second},
		"leap days": {listed(t, "2020-02-29 00:00:00", "2024-02-29 00:00:00", "2028-02-29 00:00:00"),
			friday, "2024-02-29 00:00:00", "2028-02-29 00:00:00", 1461 * day / 2},
	} {
		now, from := utc(t, test.now), utc(t, test.from)
		want := contract.Job{Per: test.per, Period: contract.Period{From: from, Called: now, Next: utc(t, test.next), Name: Unnamed}}
		if now.Before(from) {
			want.Period.Called = from
		}
		if got, err := JobAt(test.schedule, now.In(place(t, "Asia/Tokyo"))); err != nil || got != want {
			t.Errorf("%s: JobAt = %+v, %v, want %+v", name, got, err, want)
		}
	}
}

// Jobs that are due together find their periods at once, while renewals wait for the CPU.
func TestFindingAPeriodTakesFewCalls(t *testing.T) {
	for _, interval := range []time.Duration{time.Minute, time.Hour, day} {
		calls := 0
		counted := scheduleFunc(func(t time.Time) time.Time {
			calls++
			return Every(interval).Next(t)
		})
		due := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
		job, err := JobContaining(counted, due.Add(time.Millisecond))
		must.Succeed(t, err)
		if !job.Period.From.Equal(due) || calls > 25 {
			t.Errorf("every %v: got the period from %v after %d calls, want %v after at most 25", interval, job.Period.From, calls, due)
		}
	}
}

func TestScheduleSeesTheCallersTimeZone(t *testing.T) {
	tokyo := place(t, "Asia/Tokyo")
	_, err := JobAt(scheduleFunc(func(after time.Time) time.Time {
		if after.Location() != tokyo {
			t.Fatalf("Next was called with %v, want a time in Tokyo", after)
		}
		return every(time.Hour)(after).UTC()
	}), utc(t, "2027-01-07 01:59:55").In(tokyo))
	must.Succeed(t, err)
}

func TestUnusableSchedulesAreRejected(t *testing.T) {
	now := utc(t, "2027-01-07 02:00:00.5")
	for name, test := range map[string]struct {
		schedule Schedule
		want     string
	}{
		"zero":             {listed(t), "no time"},
		"too far":          {listed(t, "2037-01-07 02:00:00"), "no time"},
		"no wall time":     {WallClock{After: listed(t)}, "no time"},
		"no wildcard time": {WallClock{After: listed(t), Wildcard: true}, "no time"},
		"same time":        {scheduleFunc(func(t time.Time) time.Time { return t }), "not later"},
		"earlier":          {scheduleFunc(func(t time.Time) time.Time { return t.Truncate(time.Hour) }), "not later"},
		"relative":         {scheduleFunc(func(t time.Time) time.Time { return t.Add(time.Hour) }), "@every"},
		"relative seconds": {scheduleFunc(func(t time.Time) time.Time { return t.Truncate(time.Second).Add(2 * time.Second) }), "@every"},
	} {
		if _, err := JobAt(test.schedule, now); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got the error %v, want one with %q", name, err, test.want)
		}
	}
	if _, err := JobAt(scheduleFunc(func(time.Time) time.Time { return now.Add(Horizon) }), now); err != nil {
		t.Errorf("a time at the horizon: got the error %v, want none", err)
	}
}

// dailyAt returns the After function for times of day that are given in minutes, in ascending order.
func dailyAt(minutes ...time.Duration) scheduleFunc {
	return func(wall time.Time) time.Time {
		for _, minute := range minutes {
			if next := wall.Truncate(day).Add(minute * time.Minute); next.After(wall) {
				return next
			}
		}
		return wall.Truncate(day).Add(day + minutes[0]*time.Minute)
	}
}

// In Berlin, the clocks jump from 02:00 to 03:00 in March, and from 03:00 to 02:00 in October. Both
// happen at 01:00 UTC.
func TestWallClockAcrossDaylightSavingTime(t *testing.T) {
	for name, test := range map[string]struct {
		schedule WallClock
		times    []string // the start, and then the scheduled times
	}{
		"skipped":                {WallClock{After: dailyAt(120, 150)}, []string{"2026-03-29 00:00:00", "2026-03-29 01:00:00", "2026-03-30 00:00:00"}},
		"repeated":               {WallClock{After: dailyAt(120, 150)}, []string{"2026-10-24 23:00:00", "2026-10-25 00:00:00", "2026-10-25 00:30:00", "2026-10-26 01:00:00"}},
		"from the repeated hour": {WallClock{After: dailyAt(130, 150, 180)}, []string{"2026-10-25 01:05:00", "2026-10-25 02:00:00"}},
		"skipped wildcard":       {WallClock{After: dailyAt(120, 150), Wildcard: true}, []string{"2026-03-29 00:00:00", "2026-03-30 00:00:00"}},
		"wildcard at the jump":   {WallClock{After: dailyAt(180), Wildcard: true}, []string{"2026-03-29 00:00:00", "2026-03-29 01:00:00"}},
		"repeated wildcard": {WallClock{After: dailyAt(120, 150, 180), Wildcard: true},
			[]string{"2026-10-24 23:00:00", "2026-10-25 00:00:00", "2026-10-25 00:30:00", "2026-10-25 01:00:00", "2026-10-25 01:30:00", "2026-10-25 02:00:00"}},
		"end of a leap year": {WallClock{After: dailyAt(120), Wildcard: true}, []string{"2040-12-30 01:00:00", "2040-12-31 01:00:00", "2041-01-01 01:00:00"}},
	} {
		for i, want := range test.times[1:] {
			if got := test.schedule.Next(utc(t, test.times[i]).In(place(t, "Europe/Berlin"))); !got.Equal(utc(t, want)) {
				t.Errorf("%s: Next(%s) = %v, want %s", name, test.times[i], got.UTC(), want)
			}
		}
	}
}

func TestWildcardThatTheClockAlwaysSkipsNeverFires(t *testing.T) {
	berlin := place(t, "Europe/Berlin")
	skipped := WallClock{Wildcard: true, After: func(wall time.Time) time.Time {
		for year := wall.Year(); ; year++ {
			last := time.Date(year, time.March, 31, 2, 30, 0, 0, time.UTC)
			if sunday := last.AddDate(0, 0, -int(last.Weekday())); sunday.After(wall) {
				return sunday
			}
		}
	}}
	if got := skipped.Next(time.Date(2026, time.January, 1, 0, 0, 0, 0, berlin)); !got.IsZero() {
		t.Errorf("Next = %v, want the zero time", got)
	}
}

// In Berlin, there is no 02:30 on March 29, and the clocks show 03:00 at 01:00 UTC.
func TestWildcardPeriodIsNotNamedForASkippedTime(t *testing.T) {
	times := listed(t, "2026-03-28 03:00:00", "2026-03-29 02:30:00", "2026-03-29 03:00:00", "2026-03-30 03:00:00")
	job, err := JobAt(WallClock{After: times, Wildcard: true}, utc(t, "2026-03-29 01:00:00").In(place(t, "Europe/Berlin")))
	if want := "2026-03-29T03:00"; err != nil || job.Period.Name != want {
		t.Errorf("got the name %q and the error %v, want %q", job.Period.Name, err, want)
	}
}

func TestOnlyHoursAndDaysAreNamed(t *testing.T) {
	for name, test := range map[string]struct {
		schedule WallClock
		want     string
	}{
		"minutes":        {WallClock{After: every(5 * time.Minute), Wildcard: true}, Unnamed},
		"hourly":         {WallClock{After: every(time.Hour), Wildcard: true}, "2027-01-07T15:00"},
		"twice a day":    {WallClock{After: every(12 * time.Hour)}, Unnamed},
		"daily":          {WallClock{After: dailyAt(0)}, "2027-01-08T00:00"},
		"22 hours":       {WallClock{After: listed(t, "2027-01-07 02:00:00", "2027-01-08 00:00:00", "2027-01-09 00:00:00")}, "2027-01-08T00:00"},
		"daily wildcard": {WallClock{After: dailyAt(0), Wildcard: true}, "2027-01-08T00:00"},
	} {
		job, err := JobAt(test.schedule, utc(t, "2027-01-07 15:00:00").In(place(t, "Asia/Tokyo")))
		if err != nil || job.Period.Name != test.want || IsNamed(job.Period) != (test.want != Unnamed) {
			t.Errorf("%s: got the name %q and the error %v, want %q", name, job.Period.Name, err, test.want)
		}
	}
}

// In each case, the run was requested before the job's period, so only its name can cover the job.
func TestRunInAnotherTimeZoneCoversByName(t *testing.T) {
	const hourly, daily, weekly = 30 * time.Minute, 12 * time.Hour, 84 * time.Hour
	const early, late = "2027-01-07T02:00", "2027-01-07T02:30"
	now := utc(t, "2027-01-07 02:00:00")
	for _, test := range []struct {
		runPer, jobPer   time.Duration
		runName, jobName string
		want             bool
	}{
		{daily, daily, early, early, true},
		{daily, daily, late, early, true},
		{daily, daily, early, late, false},
		{daily, weekly, early, early, true},
		{hourly, hourly, early, early, true},
		{hourly, hourly, late, early, false},
		{hourly, daily, early, early, false},
		{hourly, daily, late, early, false},
		{daily, hourly, early, early, false},
		{daily, hourly, late, early, false},
		{daily, daily, Unnamed, early, false},
		{daily, daily, early, Unnamed, false},
		{daily, daily, Unnamed, Unnamed, false},
		{daily, daily, "", "", false},
	} {
		before := now.Add(-time.Minute)
		run := &contract.Run{Began: before, Per: test.runPer, Period: contract.Period{Called: before, Name: test.runName}}
		job := contract.Job{Per: test.jobPer, Period: contract.Period{From: now, Called: now, Name: test.jobName}}
		if got := Covers(run, job, now); got != test.want {
			t.Errorf("%+v: Covers = %t", test, got)
		}
	}
}
