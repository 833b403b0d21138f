package crontab_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// Three instances of a service call RunSchedule for up to two weeks, through rolling updates,
// crashes and outages. The zones, expressions and expected times are those of weeks_test.go.
func TestEachScheduledTimeGetsOneRunOfRunSchedule(t *testing.T) {
	total := map[int]int{}
	for seed := range *weekSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newService(t, rand.New(rand.NewPCG(seed, 64)))
				s.run()
				s.check(total)
			})
		})
	}
	t.Logf("scheduled times by their number of runs: %v", total)
}

type service struct {
	t         *testing.T
	dice      *rand.Rand
	store     contract.Store
	slots     []*slot
	takes     time.Duration // how long the job runs
	processes [3]*process
	faults    []span

	mu       sync.Mutex
	attempts []attempt
}

type span struct{ from, until time.Time }

type process struct {
	link           *link
	shutDown, kill func() // both wait until RunSchedule has returned
}

type attempt struct {
	started   time.Time
	completed bool
	cutOff    bool // the store was unreachable when it ended, or shortly before
}

func newService(t *testing.T, dice *rand.Rand) *service {
	s := &service{t: t, dice: dice, store: memstore.New(), takes: pick(dice, 2*time.Second, 8*time.Second, 25*time.Second, 2*time.Minute)}
	for try := 0; len(s.slots) == 0 && try < 100; try++ {
		s.slots = drawSlots(t, dice)
	}
	first := s.slots[0].expression.String()
	s.slots = slices.DeleteFunc(s.slots, func(other *slot) bool { return other.expression.String() != first })
	for _, slot := range s.slots {
		slot.length = slot.expression.firings(slot.at, slot.at.AddDate(0, 1, 0), 1)[0].Sub(slot.at)
		s.takes = min(s.takes, slot.length/2)
	}
	return s
}

func (s *service) upTo(d time.Duration) time.Duration {
	return 1 + time.Duration(s.dice.Int64N(int64(d)))
}

func (s *service) run() {
	time.Sleep(time.Until(s.slots[0].at) - s.upTo(50*time.Second))
	for n := range s.processes {
		s.start(n)
	}
	for _, slot := range s.slots {
		at := slot.at.Add(s.upTo(s.takes+ttl) - ttl*2/3) // mostly during the run
		if time.Until(at) < 0 || s.dice.IntN(3) == 0 {
			continue
		}
		time.Sleep(time.Until(at))
		s.injectFault(slot)
		s.faults = append(s.faults, span{at, time.Now()})
	}
	last := s.slots[len(s.slots)-1]
	time.Sleep(time.Until(last.at.Add(last.length + s.takes)))
	for _, p := range s.processes {
		p.shutDown()
	}
}

// injectFault returns when the fault is over.
func (s *service) injectFault(slot *slot) {
	some := s.dice.Perm(len(s.processes))[:1+s.dice.IntN(len(s.processes))]
	switch pick(s.dice, "rolling update", "crash", "outage") {
	case "rolling update":
		for _, n := range s.dice.Perm(len(s.processes)) {
			s.processes[n].shutDown()
			s.start(n)
			time.Sleep(s.upTo(ttl))
		}
	case "crash":
		for _, n := range some {
			s.processes[n].kill()
		}
		if len(some) == len(s.processes) {
			time.Sleep(s.upTo(pick(s.dice, ttl, slot.length, 3*slot.length)))
		}
		for _, n := range some {
			s.start(n)
		}
	case "outage":
		length := s.upTo(pick(s.dice, ttl, 20*ttl))
		for _, n := range some {
			s.processes[n].link.cutOffFor(length)
		}
		time.Sleep(length)
	}
}

func (s *service) start(n int) {
	link := &link{Store: s.store, silent: s.dice.IntN(2) == 0}
	schedule, err := crontab.Parse(s.slots[0].expression.String())
	must.Succeed(s.t, err)
	election, err := leaderelection.New(link, leaderelection.NewConfig("job"), leaderelection.WithSchedule(schedule),
		leaderelection.WithLocation(s.slots[0].at.Location()), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	alive, die := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		err := election.RunSchedule(ctx, func(ctx context.Context) error {
			if s.takes < 10*time.Second { // a short job ignores its context
				ctx = alive
			}
			return s.job(ctx, link)
		})
		if err != nil {
			s.t.Errorf("RunSchedule returned %v, want nil", err)
		}
	})
	synctest.Wait()
	s.processes[n] = &process{
		link:     link,
		shutDown: func() { cancel(); running.Wait() },
		kill:     func() { link.cutOffFor(time.Hour); die(); _ = election.Stop(); running.Wait() },
	}
}

func (s *service) job(ctx context.Context, link *link) error {
	started := time.Now()
	select {
	case <-ctx.Done():
	case <-time.After(s.takes):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempts = append(s.attempts, attempt{started, ctx.Err() == nil, link.until.Load() > time.Now().Add(-ttl).UnixNano()})
	return ctx.Err()
}

// check verifies that each slot has one completed run, apart from the documented exceptions.
func (s *service) check(total map[int]int) {
	if s.hasStartedBefore(s.slots[0].at) {
		s.t.Errorf("the new job ran before its first scheduled time %v: %+v", s.slots[0].at, s.attempts)
	}
	for _, slot := range s.slots {
		runs, atLeast, atMost, end := 0, 1, 1, slot.at.Add(slot.length)
		for _, a := range s.attempts {
			if a.completed && !a.started.Before(slot.at) && a.started.Before(end) {
				runs++
				if a.cutOff { // the run may not have been recorded
					atMost++
				}
			}
		}
		for _, fault := range s.faults {
			// A fault that starts in the last seconds of a slot is aimed at the next one.
			lastsUntilNext := fault.from.Before(end.Add(-ttl)) && fault.until.Add(s.takes+2*ttl).After(end)
			hidesNewJob := fault.from.Before(slot.at) && fault.until.After(slot.at) && !s.hasStartedBefore(end)
			if lastsUntilNext || hidesNewJob {
				atLeast = 0
			}
		}
		if runs < atLeast || runs > atMost {
			s.t.Errorf("%q at %v for %v has %d runs of %v, want %d to %d", slot.expression, slot.at, slot.length, runs, s.takes, atLeast, atMost)
		}
		total[runs]++
	}
}

func (s *service) hasStartedBefore(t time.Time) bool {
	return slices.ContainsFunc(s.attempts, func(a attempt) bool { return a.started.Before(t) })
}
