package leaderelection_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

var weekSeeds = flag.Uint64("weeks", 20, "number of seeds for TestJobCompletesOnceInEachPeriod")

// Three machines share a crontab line for weeks. The seed chooses the schedule, the time zones, a
// change of daylight saving time, and what goes wrong with each start.
func TestJobCompletesOnceInEachPeriod(t *testing.T) {
	for seed := range *weekSeeds {
		inFakeTime(t, fmt.Sprint(seed), func(t *testing.T) {
			dice := rand.New(rand.NewPCG(seed, 53))
			c := newCrontab(t, dice)
			var running sync.WaitGroup
			starts := c.drawStarts(dice)
			for _, s := range starts {
				running.Go(func() { c.start(t, s) })
			}
			running.Wait()
			c.check(t, starts)
		})
	}
}

// crontab is a job's schedule, and the machines and store that run it.
type crontab struct {
	per    time.Duration
	due    string
	length time.Duration // of a period
	ttl    time.Duration // long, so that waiting for days takes few requests
	slots  []time.Time   // the wall-clock times at which cron starts the job, expressed in UTC
	zones  [3]*time.Location
	store  *memstore.Store

	mu        sync.Mutex
	attempts  []*cronStart // in the order in which they started the job
	completed []*cronStart // in the order in which they finished it
}

// cronStart is one process that calls Once.
type cronStart struct {
	period, machine int
	at              time.Time
	late            bool // started long after its time, by cron or by hand
	retryFailed     bool

	cutOffFirst, cutOffAtEnd time.Duration // how long the store is unreachable
	takes                    time.Duration
	fails                    bool
	diesMidway, diesAtEnd    bool

	term     int64
	finished time.Time
	died     bool
	run      leaderelection.Run
	err      error
	warned   bool // about time zones
}

func (s *cronStart) String() string {
	return fmt.Sprintf("period %d on machine %d at %v (retry %v, cut off for %v and %v, died %v): term %d, got the run of term %d (unrecorded %v), error %v",
		s.period, s.machine, s.at.Format(time.Stamp), s.retryFailed, s.cutOffFirst.Round(time.Second), s.cutOffAtEnd.Round(time.Second), s.died, s.term, s.run.Term, s.run.Unnoted, s.err)
}

func pick[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

func newCrontab(t *testing.T, dice *rand.Rand) *crontab {
	c := &crontab{store: memstore.New()}
	for i := range c.zones {
		zone, err := time.LoadLocation(pick(dice, "UTC", "Europe/Berlin", "America/Los_Angeles", "Pacific/Auckland", "Asia/Kolkata"))
		must.Succeed(t, err)
		if c.zones[i] = zone; i > 0 && dice.IntN(2) == 0 {
			c.zones[i] = c.zones[0]
		}
	}
	// Start on a Sunday shortly before some of the zones change their clocks.
	first := time.Date(2000, pick(dice, time.March, time.October), 1, pick(dice, 0, 2, 2, 13, 23), pick(dice, 0, 30), 0, 0, time.UTC)
	first = first.AddDate(0, 0, 21-int(first.Weekday()))
	var periods int
	switch dice.IntN(8) {
	case 0:
		c.per, c.length, c.due, periods = leaderelection.PerHour, time.Hour, first.Format(":04"), 7*24
	case 1:
		c.per, c.length, c.due, periods = leaderelection.PerWeek, 7*day, first.Format("Mon 15:04"), 12
	default:
		c.per, c.length, c.due, periods = leaderelection.PerDay, day, first.Format("15:04"), 21
	}
	for n := range periods {
		c.slots = append(c.slots, first.Add(time.Duration(n)*c.length))
	}
	c.ttl = c.length / 50
	return c
}

// firesAt returns when a machine's cron starts the job for a period. It finds that by watching the
// clock, as cron does, so that it shares no arithmetic with the library.
func (c *crontab) firesAt(period, machine int) time.Time {
	slot, zone := c.slots[period], c.zones[machine]
	if c.per == leaderelection.PerHour {
		for slot.In(zone).Minute() != c.slots[0].Minute() {
			slot = slot.Add(-15 * time.Minute)
		}
		return slot
	}
	now := slot.Add(-15 * time.Hour)
	for now.In(zone).Format(time.DateTime) < slot.Format(time.DateTime) {
		now = now.Add(15 * time.Minute)
	}
	return now
}

func (c *crontab) drawStarts(dice *rand.Rand) (starts []*cronStart) {
	upTo := func(d time.Duration) time.Duration { return 1 + time.Duration(dice.Int64N(int64(d))) }
	oneIn := func(n int) bool { return dice.IntN(n) == 0 }
	for period := range c.slots {
		blackout := time.Duration(0) // an outage for all machines
		if oneIn(15) {
			blackout = upTo(2 * c.length)
		}
		for n := range len(c.zones) + dice.IntN(2) {
			s := &cronStart{period: period, machine: n % len(c.zones), cutOffFirst: blackout, takes: upTo(3 * c.ttl)}
			s.at = c.firesAt(period, s.machine).Add(upTo(10*time.Second) - 5*time.Second)
			if byHand := n == len(c.zones); byHand || oneIn(8) {
				s.at, s.late, s.retryFailed = s.at.Add(upTo(c.length*9/10)), true, byHand && oneIn(2)
			}
			if oneIn(12) {
				s.cutOffFirst = upTo(3 * c.length)
			}
			if oneIn(5) {
				s.cutOffAtEnd = upTo(8 * c.ttl)
			}
			s.fails, s.diesMidway, s.diesAtEnd = oneIn(6), oneIn(10), oneIn(20)
			starts = append(starts, s)
		}
	}
	return starts
}

func (c *crontab) start(t *testing.T, s *cronStart) {
	time.Sleep(time.Until(s.at))
	options := []leaderelection.Option{leaderelection.WithDue(c.due), leaderelection.WithLocation(c.zones[s.machine])}
	if s.retryFailed {
		options = append(options, leaderelection.WithRetryFailed())
	}
	e := newCandidateWith(t, c.store, leaderelection.Config{LockTTL: c.ttl, HeartbeatInterval: c.ttl / 3, RetryInterval: 2 * c.ttl}, options...)
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	die := func() { s.died = true; e.crash(); kill() }
	e.cutOffFor(s.cutOffFirst)
	s.run, s.err = e.Once(ctx, c.per, func(ctx context.Context) error {
		s.term, _ = leaderelection.TermFromContext(ctx)
		c.note(&c.attempts, s)
		if time.Sleep(s.takes); s.diesMidway {
			die()
			return context.Canceled
		}
		s.finished = time.Now()
		c.note(&c.completed, s)
		if s.diesAtEnd {
			die()
		} else {
			e.cutOffFor(s.cutOffAtEnd)
		}
		if s.fails {
			return errJobFailed
		}
		return nil
	})
	s.warned = len(e.logs.saying(slog.LevelWarn, "time zones differ")) > 0
}

var errJobFailed = errors.New("the job failed")

func (c *crontab) note(list *[]*cronStart, s *cronStart) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*list = append(*list, s)
}

func (c *crontab) check(t *testing.T, starts []*cronStart) {
	t.Logf("due %q in %v", c.due, c.zones)
	for _, s := range starts {
		switch {
		case s.died:
		case s.run.Here:
			c.checkRecorded(t, s)
		default:
			c.checkSkipped(t, s)
		}
	}
	for period := range c.slots {
		var previous *cronStart
		for i, s := range c.completed {
			if s.period != period {
				continue
			}
			if previous != nil && !c.mayRepeat(previous, c.completed[slices.Index(c.completed, previous):i+1]) {
				t.Errorf("period %d has two runs:\n%+v\n%+v", period, previous, s)
			}
			previous = s
		}
		if previous == nil && !c.hadTrouble(period, starts) {
			t.Errorf("period %d has no run", period)
		}
	}
}

// hadTrouble reports whether a start for the period died, or came too late to reach the store.
func (c *crontab) hadTrouble(period int, starts []*cronStart) bool {
	return slices.ContainsFunc(starts, func(s *cronStart) bool {
		return s.period == period && (s.died || (s.late || s.cutOffFirst > 0) && c.runnerOf(s).period > period)
	})
}

// mayRepeat reports whether a run may be repeated: its runner died or was cut off, or one of the runs
// since then was a deliberate retry.
func (c *crontab) mayRepeat(first *cronStart, since []*cronStart) bool {
	return first.died || first.run.Unnoted || c.wasTakenOver(first) || slices.ContainsFunc(since[1:], func(s *cronStart) bool { return s.retryFailed })
}

// wasTakenOver reports whether another machine started the job while s was cut off after its run.
func (c *crontab) wasTakenOver(s *cronStart) bool {
	return s.cutOffAtEnd > 0 && slices.ContainsFunc(c.attempts, func(other *cronStart) bool {
		return other.term > s.term && time.UnixMicro(other.term).Before(s.finished.Add(s.cutOffAtEnd+c.ttl/10))
	})
}

// runnerOf returns the start whose run was returned to s, or s itself if there is none.
func (c *crontab) runnerOf(s *cronStart) *cronStart {
	if i := slices.IndexFunc(c.completed, func(r *cronStart) bool { return r.term == s.run.Term }); i >= 0 {
		return c.completed[i]
	}
	return s
}

// checkRecorded checks that a finished run was recorded, unless the store was unreachable for six
// LockTTLs or until another machine had taken over.
func (c *crontab) checkRecorded(t *testing.T, s *cronStart) {
	if s.run.Unnoted && !c.wasTakenOver(s) && s.cutOffAtEnd < 6*c.ttl-c.ttl/10 {
		t.Errorf("the run was not recorded: %+v", s)
	}
}

// checkSkipped checks that a start that did not run the job reports a run that makes it unnecessary.
func (c *crontab) checkSkipped(t *testing.T, s *cronStart) {
	runner, due := c.runnerOf(s), c.firesAt(s.period, s.machine)
	if s.err != nil || runner == s || runner.period < s.period && runner.at.Before(due) {
		t.Errorf("a start was skipped without a run that covers it:\n%+v\n%+v", s, runner)
	}
	if want := runner.period == s.period && !c.firesAt(s.period, runner.machine).Equal(due); s.warned != want {
		t.Errorf("warned about time zones: got %v, want %v:\n%+v\n%+v", s.warned, want, s, runner)
	}
}
