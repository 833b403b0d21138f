package e2e

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/must"
)

// timedElection is an election whose work records when it runs.
type timedElection struct {
	t        *testing.T
	url, key string
	dir      string // for the witnesses of leader run
	join     joinFunc
	stops    []func() // one for each instance; they do not wait

	mu   sync.Mutex
	runs []witnessRecord // of the work in this process
}

// A joinFunc starts an instance, and returns a function that asks the instance to stop.
type joinFunc func(e *timedElection, id string) (stop func())

func (e *timedElection) add(id string) { e.stops = append(e.stops, e.join(e, id)) }

func (e *timedElection) stopAll() {
	for _, stop := range e.stops {
		stop()
	}
}

func joinWithRun(e *timedElection, id string) func() {
	flags := []string{"--key", e.key, "--id", id, "--ttl", stallTTL.String(), "--restart"}
	leader := startRun(e.t, e.url, slices.Concat(flags, witnessCommand(e.dir, "-every", "100ms"))...)
	return func() { leader.signal(syscall.SIGTERM) }
}

func joinWithStart(e *timedElection, id string) func() {
	return e.runInProcess(id, func(ctx context.Context, election *leaderelection.Election) {
		election.OnBecomeLeader(e.startWork)
		election.OnLoseLeadership(e.endWork)
		_ = election.Start(ctx)
	})
}

func joinWithJob(e *timedElection, id string) func() {
	return e.runInProcess(id, func(ctx context.Context, election *leaderelection.Election) {
		for ctx.Err() == nil { // Once returns if it loses the lease, or cannot reach the store
			_, _ = election.Once(ctx, time.Hour, func(ctx context.Context) error {
				e.startWork()
				defer e.endWork()
				<-ctx.Done()
				return ctx.Err()
			})
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// runInProcess runs an instance with its own connections, until the returned function is called.
func (e *timedElection) runInProcess(id string, run func(context.Context, *leaderelection.Election)) (stop func()) {
	store, err := stores.Location{URL: e.url, TTL: stallTTL}.Open()
	must.Succeed(e.t, err)
	config := leaderelection.NewConfig(e.key)
	config.InstanceID = id
	config.LockTTL = stallTTL
	config.HeartbeatInterval = stallTTL * 3 / 10
	config.RetryInterval = stallTTL / 2
	election, err := leaderelection.New(store, config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(e.t, err)
	ctx, stop := context.WithCancel(e.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer store.Close()
		run(ctx, election)
	})
	e.t.Cleanup(running.Wait)
	return stop
}

func (e *timedElection) startWork() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.runs = append(e.runs, witnessRecord{first: time.Now()})
}

func (e *timedElection) endWork() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.runs[len(e.runs)-1].last = time.Now()
}

// spans returns when the work has run, oldest first.
func (e *timedElection) spans() []witnessRecord {
	e.mu.Lock()
	defer e.mu.Unlock()
	spans := slices.Concat(e.runs, witnessRecords(e.t, e.dir, "first"), witnessRecords(e.t, e.dir, "second"))
	slices.SortFunc(spans, func(a, b witnessRecord) int { return a.first.Compare(b.first) })
	return spans
}
