package jobsim

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// Two instances in different time zones run a job across each change of daylight saving time. Lord
// Howe Island changes its clocks by half an hour.
func TestEveryGivesOneRunPerPeriodAcrossClockChanges(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/Los_Angeles", "Australia/Lord_Howe"} {
		zone, err := time.LoadLocation(name)
		must.Succeed(t, err)
		for _, month := range []time.Month{time.February, time.July} {
			_, change := time.Date(2000, month, 1, 0, 0, 0, 0, zone).ZoneBounds()
			for _, interval := range []time.Duration{7 * time.Minute, 30 * time.Minute, time.Hour, 24 * time.Hour} {
				t.Run(fmt.Sprint(name, " ", change.Month(), " ", interval), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { testEveryAround(t, change, interval) })
				})
			}
		}
	}
}

func testEveryAround(t *testing.T, change time.Time, interval time.Duration) {
	margin := 2*max(interval, time.Hour) + time.Second
	time.Sleep(time.Until(change) - margin)
	ctx, cancel := context.WithTimeout(t.Context(), 2*margin)
	defer cancel()
	want := multiplesOf(interval)(time.Now(), change.Add(margin), 1000)

	var mu sync.Mutex
	var got []time.Time
	work := func(ctx context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, time.Now())
		if due, ok := leaderelection.DueFromContext(ctx); !ok || !due.Equal(time.Now()) {
			t.Errorf("DueFromContext returned %v and %t, want %v", due, ok, time.Now())
		}
		return nil
	}
	store := memstore.New()
	var running sync.WaitGroup
	for _, zone := range []*time.Location{change.Location(), time.FixedZone("", 5*3600+1800)} {
		election, err := leaderelection.New(store, leaderelection.NewConfig(jobName), leaderelection.WithSchedule(crontab.Every(interval)),
			leaderelection.WithLocation(zone), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(t, err)
		running.Go(func() {
			if err := election.RunSchedule(ctx, work); err != nil {
				t.Errorf("RunSchedule returned %v, want nil", err)
			}
		})
	}
	running.Wait()
	if !slices.EqualFunc(got, want, time.Time.Equal) {
		t.Errorf("the job ran at\n%v, want\n%v", got, want)
	}
}

// multiplesOf returns the counterpart of expression.firings for an interval of whole minutes.
func multiplesOf(interval time.Duration) func(from, until time.Time, limit int) []time.Time {
	return func(from, until time.Time, limit int) (times []time.Time) {
		for now := from.Truncate(time.Minute).Add(time.Minute); !now.After(until) && len(times) < limit; now = now.Add(time.Minute) {
			if now.Unix()%int64(interval.Seconds()) == 0 {
				times = append(times, now)
			}
		}
		return times
	}
}
