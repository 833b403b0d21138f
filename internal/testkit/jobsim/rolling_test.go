package jobsim

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// A rolling update interrupts a long job whenever it replaces the runner, and each interruption uses
// up one of the job's starts. The job must still complete.
func simulateRollouts(t *testing.T) {
	starts := map[string]map[int32]int{}
	eachSeed(t, func(t *testing.T, seed uint64) {
		r := newRollout(t, seed)
		r.run()
		if r.completed.Load() != 1 {
			t.Errorf("%v: the job completed %d times in %d starts, want once", r, r.completed.Load(), r.starts.Load())
		}
		if starts[r.String()] == nil {
			starts[r.String()] = map[int32]int{}
		}
		starts[r.String()][r.starts.Load()]++
	})
	for _, kind := range slices.Sorted(maps.Keys(starts)) {
		t.Logf("%s: updates by their number of starts: %v", kind, starts[kind])
	}
}

// rollout is an update of many instances that begins around the start of a run.
type rollout struct {
	t      *testing.T
	dice   *rand.Rand
	server *fakedb.DB

	chasesRunner  bool          // the instance that takes over is always replaced next
	surges        bool          // a replacement starts before the old instance stops
	startup       time.Duration // the longest time until a replacement calls RunSchedule
	awaitsStartup bool          // the update waits for that call, as it would for a readiness probe
	batch         int           // how many instances are replaced at a time

	all               []*replica
	updated           chan struct{} // closed after the update, which the job outlasts
	runner            atomic.Pointer[replica]
	starts, completed atomic.Int32
}

type replica struct {
	shutDown func()
	running  sync.WaitGroup
}

var (
	replicas = flag.Int("replicas", 20, "number of instances in a rolling update; a multiple of 4")
	abrupt   = flag.Bool("abrupt", false, "make instances in a rolling update exit without releasing the lease")
)

// newRollout makes consecutive seeds differ in their kind of update.
func newRollout(t *testing.T, seed uint64) *rollout {
	dice := rand.New(rand.NewPCG(seed, 65))
	return &rollout{
		t: t, dice: dice, updated: make(chan struct{}),
		chasesRunner: seed%2 == 0, surges: seed%4 < 2,
		startup: []time.Duration{time.Minute, time.Second, 30 * time.Second}[seed%3], awaitsStartup: seed%3 != 2,
		batch: pick(dice, 1, 1, 1, *replicas/4), server: &fakedb.DB{Clockless: dice.IntN(3) == 0},
	}
}

func (r *rollout) String() string {
	return fmt.Sprintf("chases the runner %t, surges %t, startup up to %v, awaited %t", r.chasesRunner, r.surges, r.startup, r.awaitsStartup)
}

func (r *rollout) upTo(d time.Duration) time.Duration { return time.Duration(r.dice.Int64N(int64(d))) }

func (r *rollout) run() {
	due := time.Now().Add(5 * time.Minute) // the bubble starts at midnight
	for range *replicas {
		r.start(0)
	}
	old := slices.Clone(r.all)
	r.dice.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	time.Sleep(time.Until(due) + r.upTo(time.Minute) - 30*time.Second)
	for ; len(old) > 0; old = old[r.batch:] {
		if r.surges {
			r.startBatch()
		}
		if n := slices.Index(old, r.runner.Load()); n >= 0 && r.chasesRunner {
			old[0], old[n] = old[n], old[0]
		}
		stopAll(old[:r.batch])
		if !r.surges {
			r.startBatch()
		}
	}
	time.Sleep(max(time.Until(due), r.startup))
	close(r.updated)
	time.Sleep(patience) // for a last takeover, or a repeated run
	stopAll(r.all)
}

// startBatch starts replacements, and returns when the update may continue.
func (r *rollout) startBatch() {
	startup := r.startup
	if slices.Index(r.all, r.runner.Load()) >= *replicas {
		startup = time.Second // the runner stays, and 20 instances that poll for minutes make the test slow
	}
	var slowest time.Duration
	for range r.batch {
		delay := startup/2 + r.upTo(startup/2)
		slowest = max(slowest, delay)
		r.start(delay)
	}
	if r.awaitsStartup {
		time.Sleep(slowest)
	}
	time.Sleep(r.upTo(time.Second))
}

func (r *rollout) start(delay time.Duration) {
	// Older instances are notified first, so they win every race for the lease.
	link := &link{server: r.server, lag: time.Duration(1+len(r.all)) * time.Millisecond}
	schedule, err := crontab.Parse("5 0 * * *")
	must.Succeed(r.t, err)
	election, err := leaderelection.New(register.New(link), leaderelection.NewConfig(jobName), leaderelection.WithSchedule(schedule),
		leaderelection.WithLocation(time.UTC), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(r.t, err)
	ctx, cancel := context.WithCancel(r.t.Context())
	one := &replica{shutDown: cancel}
	if *abrupt {
		one.shutDown = func() {
			link.cutOffFor(time.Hour)
			cancel()
			_ = election.Shutdown(ctx) // skips the wait for the job
		}
	}
	r.all = append(r.all, one)
	one.running.Go(func() {
		time.Sleep(delay)
		if err := election.RunSchedule(ctx, func(ctx context.Context) error { return r.job(ctx, one) }); err != nil {
			r.t.Errorf("RunSchedule returned %v, want nil", err)
		}
	})
}

func (r *rollout) job(ctx context.Context, runner *replica) error {
	r.starts.Add(1)
	r.runner.Store(runner)
	select {
	case <-ctx.Done():
	case <-r.updated:
		r.completed.Add(1)
	}
	return ctx.Err()
}

func stopAll(some []*replica) {
	for _, one := range some {
		one.shutDown()
	}
	for _, one := range some {
		one.running.Wait()
	}
}
