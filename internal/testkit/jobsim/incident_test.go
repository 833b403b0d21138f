package jobsim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/fakedb"
)

// An hourly job fails for some hours, on its preferred machine or on all. Afterward, it must return to
// that machine, and a single later failure must not move it again.
func simulateIncidents(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		newIncident(t, rand.New(rand.NewPCG(seed, 67))).run()
	})
}

// An incident is a fleet whose faults end. Its first worker is the primary.
type incident struct {
	*fleet
	hours     int  // for how many runs it lasts
	isNearest bool // the primary wins every race in which it does not wait
}

func newIncident(t *testing.T, dice *rand.Rand) *incident {
	in := &incident{
		fleet: &fleet{t: t, server: &fakedb.DB{Clockless: dice.IntN(3) == 0}, pollingOnly: dice.IntN(5) == 0},
		hours: 2 + dice.IntN(3),
	}
	machines := drawMachines(dice, 2+dice.IntN(3), lastingNames)
	preempts := dice.IntN(3) > 0
	isOutage := dice.IntN(2) == 0
	in.isNearest = dice.IntN(2) == 0
	if !preempts { // the job then returns only if all machines have failed, and by winning the race
		isOutage = true
		in.isNearest = true
		in.hours += len(machines) - 1
	}
	shortestRun := ttl // a primary that loses the race needs time to preempt
	if in.isNearest {
		slices.SortFunc(machines, func(a, b machine) int { return cmp.Compare(a.distance, b.distance) })
		shortestRun = 100 * time.Millisecond
	}
	worksFor := drawBetween(dice, shortestRun, 90*time.Second)
	for n, m := range machines {
		w := &worker{machine: m, fleet: in.fleet, name: fmt.Sprint("m", n), worksFor: worksFor, restartAfter: time.Second}
		if n == 0 || isOutage {
			w.fault = returnsError
		}
		if n == 0 {
			w.priority = 10
			w.preempts = preempts
		}
		t.Log(w)
		in.workers = append(in.workers, w)
	}
	t.Logf("%d bad runs, preempts: %t, no clock: %t, polling only: %t", in.hours, preempts, in.server.Clockless, in.pollingOnly)
	return in
}

func (in *incident) run() {
	defer in.running.Wait()
	ctx, stop := context.WithCancel(in.t.Context())
	defer stop()
	time.Sleep(time.Hour / 2) // the bubble starts at midnight
	for _, w := range in.workers {
		in.running.Go(func() { w.supervise(ctx) })
	}
	for range in.hours {
		in.nextRun()
	}
	in.isRepaired.Store(true)
	in.nextRun() // a standby may go first once more
	for _, succeeds := range []bool{true, true, false, true, true} {
		in.isRepaired.Store(succeeds)
		if runner := in.nextRun(); runner != in.workers[0] {
			in.violate("the job returns to the primary: it ran on " + runner.name)
		}
	}
}

// nextRun waits for the next run, checks how often it started, and returns the worker that completed it.
func (in *incident) nextRun() *worker {
	time.Sleep(time.Hour)
	in.mu.Lock()
	runners := in.runners
	in.runners = nil
	in.mu.Unlock()

	isPreempted := len(runners) == 2 && runners[1] == in.workers[0] && !in.isNearest
	if len(runners) != 1 && !isPreempted {
		in.violate(fmt.Sprintf("a run starts once, unless the primary loses the race and takes it over: got %d starts", len(runners)))
	}
	return runners[len(runners)-1]
}

func (in *incident) violate(what string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.t.Fatalf("violated: %s:\n%s", what, strings.Join(in.story, "\n"))
}
