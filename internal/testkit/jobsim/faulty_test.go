package jobsim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/fakedb"
)

// An hourly job always fails on up to three machines, which are often the nearest to the store. It
// must reach a healthy machine. Nothing else goes wrong, because the limit excludes outages.
func simulateFaultyMachines(t *testing.T) {
	mostFailed := map[string]int{}
	eachSeed(t, func(t *testing.T, seed uint64) {
		f := newFleet(t, rand.New(rand.NewPCG(seed, 66)))
		f.run()
		kind := fmt.Sprintf("(%d faulty, %s)", f.faulty(), f.names)
		mostFailed[kind] = max(mostFailed[kind], f.failed)
	})
	t.Logf("the most failed terms: %v", mostFailed)
}

// fleet is the machines of one seed.
type fleet struct {
	t       *testing.T
	server  *fakedb.DB
	workers []*worker
	names   naming
	running sync.WaitGroup

	callsOnce     bool // the program has its own scheduler, and does not call RunSchedule
	retriesFailed bool
	pollingOnly   bool

	isRepaired atomic.Bool // a run that has started succeeds on every machine

	mu                sync.Mutex
	failed, succeeded int       // terms
	runners           []*worker // one for each term
	story             []string
}

func newFleet(t *testing.T, dice *rand.Rand) *fleet {
	f := &fleet{
		t:             t,
		server:        &fakedb.DB{Clockless: dice.IntN(3) == 0},
		names:         drawNaming(dice),
		callsOnce:     dice.IntN(3) == 0,
		retriesFailed: dice.IntN(3) == 0,
		pollingOnly:   dice.IntN(5) == 0,
	}
	t.Logf("%s, no clock: %t, polling only: %t, Once: %t, WithRetryFailed: %t",
		f.names, f.server.Clockless, f.pollingOnly, f.callsOnce, f.retriesFailed)
	faulty := 1 + dice.IntN(3)
	machines := drawMachines(dice, faulty+pick(dice, 1, 1, 2, 3), f.names)
	if dice.IntN(4) > 0 {
		slices.SortFunc(machines, func(a, b machine) int { return cmp.Compare(a.distance, b.distance) })
	}
	possible := []fault{crashes, returnsError, exitsWithError, hangs, deadlocks, blocksRenewals}
	if f.callsOnce { // under RunSchedule, a declined start is not a failure
		possible = append(possible, resigns)
	}
	if dice.IntN(2) == 0 {
		possible = []fault{pick(dice, possible...)}
	}
	for n, m := range machines {
		w := &worker{
			machine:      m,
			fleet:        f,
			name:         fmt.Sprint("m", n),
			worksFor:     drawBetween(dice, 10*time.Millisecond, pick(dice, ttl, time.Minute, 9*time.Minute)),
			stopsAfter:   drawBetween(dice, 10*time.Millisecond, ttl/2),
			restartAfter: drawBetween(dice, 100*time.Millisecond, 15*time.Second),
		}
		if n < faulty {
			w.fault = pick(dice, possible...)
		}
		if n == 0 {
			w.priority = pick(dice, 0, 0, 0, 10)
		}
		t.Log(w)
		f.workers = append(f.workers, w)
	}
	return f
}

func (f *fleet) faulty() int {
	return slices.IndexFunc(f.workers, func(w *worker) bool { return w.fault == "" })
}

// eventually is the number of failed terms that stands for "never". Without distinct, lasting names,
// chance decides, and a distant machine may win only one race in 25 against three near ones.
const eventually = 500

// limits returns how many runs must succeed, and how many terms may fail until then.
func (f *fleet) limits() (runs, failedTerms int) {
	if f.names != lastingNames {
		return 1, eventually
	}
	// A success on a healthy host does not clear the failures, so the limit covers later runs too.
	return 3, f.faulty() + 1
}

func (f *fleet) run() {
	defer f.running.Wait()
	ctx, stop := context.WithCancel(f.t.Context())
	defer stop()
	for _, w := range f.workers {
		f.running.Go(func() { w.supervise(ctx) })
	}
	time.Sleep(time.Hour - time.Minute) // the bubble starts at midnight; check just before each run
	for hour := 1; ; hour++ {
		time.Sleep(time.Hour)
		if f.check(hour) {
			return
		}
	}
}

// check judges the terms of the first hours, and reports whether the seed has passed or failed.
func (f *fleet) check(hours int) (isDecided bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	runs, limit := f.limits()
	story := strings.Join(f.story[:min(len(f.story), 60)], "\n")
	switch terms := f.failed + f.succeeded; {
	case f.failed > limit:
		f.t.Errorf("violated: the job reaches a healthy machine: %d terms failed on %d faulty machines, want at most %d:\n%s",
			f.failed, f.faulty(), limit, story)
	case terms < hours:
		f.t.Errorf("violated: an owed run starts: got %d terms in %d hours, want one per hour:\n%s", terms, hours, story)
	}
	return f.t.Failed() || f.succeeded >= runs
}

// countTerm is called when w starts the job.
func (f *fleet) countTerm(w *worker) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.runners = append(f.runners, w)
	if w.fault == "" {
		f.succeeded++
	} else {
		f.failed++
	}
}

func (f *fleet) note(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.story = append(f.story, time.Now().UTC().Format("Jan 02 15:04:05.000 ")+fmt.Sprintf(format, args...))
}
