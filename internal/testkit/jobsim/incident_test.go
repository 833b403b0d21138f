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

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// An hourly job fails for some hours, on its preferred machine or on all. A healthy standby must keep
// the job until an operator resumes the election. The job must then return to the preferred machine, as
// it must without an operator if all machines have failed. A single later failure must not move it again.
func simulateIncidents(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		newIncident(t, rand.New(rand.NewPCG(seed, 67))).run()
	})
}

// An incident is a fleet whose faults end. Its first worker is the primary.
type incident struct {
	*fleet
	hours     int  // for how many runs it lasts
	isOutage  bool // all machines fail
	isNearest bool // the primary wins every race in which it does not wait
}

func newIncident(t *testing.T, dice *rand.Rand) *incident {
	in := &incident{
		fleet: &fleet{t: t, server: &fakedb.DB{Clockless: dice.IntN(3) == 0}, pollingOnly: dice.IntN(5) == 0},
		hours: 2 + dice.IntN(3),
	}
	machines := drawMachines(dice, 2+dice.IntN(3), lastingNames)
	preempts := dice.IntN(3) > 0
	in.isOutage = dice.IntN(2) == 0
	in.isNearest = dice.IntN(2) == 0 || !preempts // without preemption, the primary has to win the race
	if in.isOutage {
		in.hours += len(machines) - 1 // so that each machine gets a run
	}
	shortestRun := ttl // a primary that loses the race needs time to preempt
	if in.isNearest {
		slices.SortFunc(machines, func(a, b machine) int { return cmp.Compare(a.distance, b.distance) })
		shortestRun = 100 * time.Millisecond
	}
	worksFor := drawBetween(dice, shortestRun, 90*time.Second)
	for n, m := range machines {
		w := &worker{machine: m, fleet: in.fleet, name: fmt.Sprint("m", n), worksFor: worksFor, restartAfter: time.Second}
		if n == 0 || in.isOutage {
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
	failures := 0 // of the primary
	for range in.hours {
		runner := in.nextRun()
		if runner == in.workers[0] {
			failures++
		}
	}
	if !in.isOutage && failures > 2 {
		in.violate(fmt.Sprintf("a broken primary loses at most two runs: got %d", failures))
	}
	in.isRepaired.Store(true)
	in.nextRun() // a standby may go first once more
	if !in.isOutage {
		operator := leaderelection.Operator{Store: register.New(in.server), Key: jobName, Name: "operator"}
		_, err := operator.Resume(ctx)
		must.Succeed(in.t, err)
	}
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
