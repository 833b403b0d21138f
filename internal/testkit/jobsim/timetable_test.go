package jobsim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
)

// timetable is a schedule, together with the oracle's own way to find its times.
type timetable struct {
	name     string
	schedule leaderelection.Schedule // only for the code under test
	zone     *time.Location
	firings  func(from, until time.Time, limit int) []time.Time // see expression.firings

	mu    sync.Mutex
	known []span // the periods found so far, because firings is slow
}

type span struct{ from, until time.Time }

// drawTimetable returns a schedule that is due within two weeks. If there is an earlier expression,
// the new one often differs only in the time of day.
func drawTimetable(t *testing.T, dice *rand.Rand, now time.Time, earlier *expression) (*timetable, *expression) {
	if dice.IntN(8) == 0 {
		interval := pick(dice, 7*time.Minute, time.Hour, 5*time.Hour, 24*time.Hour)
		return &timetable{name: fmt.Sprint("every ", interval), schedule: crontab.Every(interval), zone: now.Location(), firings: multiplesOf(interval)}, earlier
	}
	for range 100 {
		e := drawExpression(dice)
		if earlier != nil && dice.IntN(2) == 0 {
			e.day, e.month, e.weekday = earlier.day, earlier.month, earlier.weekday
			e.hour = pick(dice, e.hour, earlier.hour)
		}
		if len(e.firings(now.Truncate(time.Minute), now.AddDate(0, 0, 14), 1)) > 0 {
			schedule, err := crontab.Parse(e.String())
			must.Succeed(t, err)
			return &timetable{name: e.String(), schedule: schedule, zone: now.Location(), firings: e.firings}, &e
		}
	}
	t.Fatal("none of 100 expressions is due within two weeks")
	return nil, nil
}

const tenYears = 10 * 365 * 24 * time.Hour

// latest returns the last scheduled time that is not after t.
func (tt *timetable) latest(t time.Time) time.Time { return tt.periodOf(t).from }

// next returns the first scheduled time after t.
func (tt *timetable) next(t time.Time) time.Time { return tt.periodOf(t).until }

func (tt *timetable) periodOf(t time.Time) span {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	for _, period := range slices.Backward(tt.known) {
		if !t.Before(period.from) && t.Before(period.until) {
			return period
		}
	}
	t = t.Truncate(time.Minute).In(tt.zone)
	for back := time.Hour; back < tenYears; back *= 2 {
		if earlier := tt.firings(t.Add(-back), t, math.MaxInt); len(earlier) > 0 {
			period := span{earlier[len(earlier)-1], tt.firings(t, t.Add(tenYears), 1)[0]}
			tt.known = append(tt.known, period)
			return period
		}
	}
	panic(tt.name + " has not been due for years")
}
