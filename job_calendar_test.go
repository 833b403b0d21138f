package leaderelection_test

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// call is one of Once, by a new process.
type call struct {
	at   time.Duration // since a Monday's midnight
	runs bool
	per  time.Duration // PerDay if 0
	due  string
	skew time.Duration // of its clock
}

func (c call) isRun(t *testing.T, store *memstore.Store, in *time.Location, work func(context.Context) error) bool {
	t.Helper()
	a := newCandidate(t, store, "a", leaderelection.WithDue(c.due), leaderelection.WithLocation(in))
	a.clocks.Jump(0, c.skew)
	if c.per == 0 {
		c.per = leaderelection.PerDay
	}
	run, err := a.Once(t.Context(), c.per, work)
	must.Succeed(t, err)
	return run.Here
}

func atOnce(context.Context) error { return nil }

func TestARunBelongsToADay(t *testing.T) {
	const h, hourly, weekly, monthly = time.Hour, leaderelection.PerHour, leaderelection.PerWeek, leaderelection.PerMonth
	for name, calls := range map[string][]call{
		"by hand, until midnight":    {{at: day - time.Second, runs: true}, {at: day, runs: true}, {at: 2*day - time.Second}},
		"made up for in the morning": {{at: 8 * h, due: "23:30", runs: true}, {at: 23 * h, due: "23:30"}, {at: day - h/2, due: "23:30", runs: true}, {at: day + 8*h, due: "23:30"}},
		"a clock is a minute behind": {{at: 0, runs: true}, {at: time.Second, skew: -time.Minute}, {at: time.Minute, skew: -time.Minute}},
		"a clock is a year ahead":    {{at: 2 * h, skew: year, runs: true}, {at: 2 * h}, {at: day + 2*h, runs: true}, {at: day + 2*h, skew: year}},
		"a clock is a year behind":   {{at: 2 * h, skew: -year, runs: true}, {at: 2 * h}, {at: day + 2*h, runs: true}, {at: 2*day + 2*h, skew: -year, runs: true}},
		"a clock is 23 hours ahead":  {{at: 2 * h, skew: 23 * h, runs: true}, {at: day + 2*h}, {at: 2*day + 2*h, runs: true}},
		"from week to day":           {{at: 2 * h, per: weekly, runs: true}, {at: 20 * h}, {at: day + 2*h, runs: true}},
		"from day to week":           {{at: day, runs: true}, {at: 6 * day, per: weekly}, {at: 7 * day, per: weekly, runs: true}},
		"from a duration to day":     {{at: 20 * h, per: 12 * h, runs: true}, {at: day + 7*h}, {at: day + 9*h, runs: true}},
		"hours":                      {{at: h - 1, per: hourly, runs: true}, {at: h, per: hourly, runs: true}, {at: 2*h - 1, per: hourly}},
		"months":                     {{at: 0, per: monthly, runs: true}, {at: 28 * day, per: monthly}, {at: 29 * day, per: monthly, runs: true}},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			store, monday := memstore.New(), time.Date(2000, 1, 3, 0, 0, 0, 0, time.UTC)
			for _, c := range calls {
				time.Sleep(time.Until(monday.Add(c.at)))
				if c.isRun(t, store, time.UTC, atOnce) != c.runs {
					t.Errorf("%+v: it is the other way round", c)
				}
			}
		})
	}
}

// The day is that of the call, also if the run begins on the next one.
func TestTakeoverAfterMidnightDoesNotUseUpTheNewDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		pass(day - time.Minute)
		a := newCandidate(t, store, "a").once(t, untilCancelled).mustLead(t)
		time.AfterFunc(time.Hour, a.cancel)
		for _, when := range []string{"before midnight", "after it"} {
			if !(call{}).isRun(t, store, time.UTC, atOnce) {
				t.Error("no run for the call", when)
			}
		}
	})
}

func TestEachDayOfAYearHasOneRun(t *testing.T) {
	for seed, zone := range []string{"Europe/Berlin", "America/Sao_Paulo", "Pacific/Auckland"} {
		inFakeTime(t, zone, func(t *testing.T) {
			in, err := time.LoadLocation(zone)
			must.Succeed(t, err)
			store, dice, last := memstore.New(), rand.New(rand.NewPCG(uint64(seed), 0)), ""
			for began := time.Now(); time.Since(began) < year; time.Sleep(time.Duration(dice.Int64N(int64(day)))) {
				today := time.Now().In(in).Format(time.DateOnly)
				if (call{}).isRun(t, store, in, atOnce) != (today != last) {
					t.Fatalf("at %v, after a run on %s", time.Now().In(in), last)
				}
				last = today
			}
		})
	}
}

func TestWhenAJobOfTheCalendarIsOverdue(t *testing.T) {
	const late = 154 * time.Minute // a tenth of a day, and ten minutes
	for c, want := range map[call]time.Duration{
		{}:                             day + late,
		{due: "02:00"}:                 2*time.Hour + late,
		{due: "02:00", skew: year}:     day + late,
		{per: leaderelection.PerHour}:  76 * time.Minute,
		{per: leaderelection.PerWeek}:  7*day + 7*day/10 + 10*time.Minute,
		{per: leaderelection.PerMonth}: 33*day + 10*time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			store := memstore.New()
			c.isRun(t, store, time.UTC, atOnce)
			found, err := store.Inspect(t.Context(), leaderelection.DefaultRedisKeyName, 0)
			if got := time.Until(found.Overdue()).Round(time.Second); err != nil || got != want {
				t.Errorf("%+v: in %v, %v; want %v", c, got, err, want)
			}
			if found.OverdueAfter = 75 * time.Hour; time.Until(found.Overdue()) != 75*time.Hour+10*time.Minute {
				t.Errorf("%+v: with a limit of its own, at %v", c, found.Overdue())
			}
		})
	}
}

func TestADueTimeMustSuitTheJob(t *testing.T) {
	for per, want := range map[time.Duration]string{leaderelection.PerWeek: `like "Sun 23:30"`, time.Hour: "WithDue requires a calendar period"} {
		_, err := newCandidate(t, memstore.New(), "a", leaderelection.WithDue("23:30")).Once(t.Context(), per, atOnce)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestCallThatWaitedForDaysKeepsItsPeriod(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		late := newCandidateWith(t, a.link.store, leaderelection.Config{InstanceID: "late", RetryInterval: time.Hour}, leaderelection.WithLocation(time.UTC))
		late.cutOffFor(day + 20*time.Hour)
		if run, err := late.Once(t.Context(), leaderelection.PerDay, atOnce); err != nil || !run.Here {
			t.Fatalf("Once = %+v, %v, want the first day's run", run, err)
		}
		if !(call{}).isRun(t, a.link.store, time.UTC, atOnce) {
			t.Error("the late run suppressed the second day's run")
		}
	})
}
