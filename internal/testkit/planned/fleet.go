package planned

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// A fleet is a number of elections, in which each instance has its own client.
type fleet struct {
	t       *testing.T
	connect Connect
	size    int
	ttl     time.Duration
	stores  []contract.Store // of all instances

	mu         sync.Mutex
	instances  map[int][]*leaderelection.Election // by election; the first one is the initial leader
	terms      map[int]int64                      // of the initial leaders
	overlapped map[int]bool
}

// outcome counts all elections of a fleet, and those that had two leaders, whose first leader lost
// its term, or that ended without a leader.
type outcome struct{ all, overlapped, lost, leaderless int }

func (o outcome) String() string {
	return fmt.Sprintf("%d elections, %d with two leaders, %d with a lost term, %d left without a leader",
		o.all, o.overlapped, o.lost, o.leaderless)
}

func newFleet(t *testing.T, connect Connect) *fleet {
	f := &fleet{
		t:          t,
		connect:    connect,
		size:       cmp.Or(*elections, 3),
		ttl:        leaderelection.DefaultLockTTL,
		instances:  make(map[int][]*leaderelection.Election),
		terms:      make(map[int]int64),
		overlapped: make(map[int]bool),
	}
	var watching sync.WaitGroup
	watching.Go(func() { f.watch(t.Context()) })
	t.Cleanup(watching.Wait)
	return f
}

// shortenLease shortens the lease, and with it the quarantine, so that a few elections are enough
// to reveal a bug. Two leaders are possible only after the new primary's quarantine has ended, and
// before Sentinel demotes the old primary. With a quarantine of the default length, those two
// moments nearly coincide, so with the default lease a bug would give only some elections two
// leaders. The lease is unchanged if the -planned flag sets the number of elections.
func (f *fleet) shortenLease() {
	if *elections == 0 {
		f.ttl = 7 * time.Second
	}
}

func (f *fleet) config(election int) *leaderelection.Config {
	config := leaderelection.NewConfig(fmt.Sprint("jobs", election))
	config.LockTTL = f.ttl
	config.HeartbeatInterval = f.ttl * 3 / 10
	return config
}

// join adds an instance to each election.
func (f *fleet) join(target Target) {
	for i := range f.size {
		target.Config = f.config(i)
		store := f.connect(f.t, target)
		f.stores = append(f.stores, store)
		election, err := leaderelection.New(store, target.Config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(f.t, err)
		var running sync.WaitGroup
		// The error is ignored, because a leader whose Start returns early is counted as a lost
		// term.
		running.Go(func() { _ = election.Start(f.t.Context()) })
		f.t.Cleanup(running.Wait)
		f.mu.Lock()
		f.instances[i] = append(f.instances[i], election)
		f.mu.Unlock()
	}
}

// start elects the leaders, adds the followers, and lets all of them open their connections.
func (f *fleet) start(leaders Target, followers ...Target) {
	f.join(leaders)
	for i, instances := range f.instances {
		await.That(f.t, "a leader", instances[0].IsLeader)
		f.terms[i] = instances[0].Term()
	}
	for _, target := range followers {
		f.join(target)
	}
	time.Sleep(f.ttl / 2)
}

// watch records overlaps until ctx is canceled.
func (f *fleet) watch(ctx context.Context) {
	for ctx.Err() == nil {
		f.mu.Lock()
		for i, instances := range f.instances {
			if hasTwoLeaders(instances) {
				f.overlapped[i] = true
			}
		}
		f.mu.Unlock()
		time.Sleep(10 * time.Millisecond)
	}
}

func hasTwoLeaders(instances []*leaderelection.Election) bool {
	for i, first := range instances {
		term := first.Term()
		hasRival := slices.ContainsFunc(instances[i+1:], (*leaderelection.Election).IsLeader)
		if term != 0 && hasRival && first.Term() == term && first.IsLeader() {
			return true
		}
	}
	return false
}

// finish waits for any quarantine and any abandoned lease to run out.
func (f *fleet) finish() outcome {
	time.Sleep(2 * f.ttl)
	f.mu.Lock()
	defer f.mu.Unlock()
	o := outcome{all: f.size, overlapped: len(f.overlapped)}
	for i, instances := range f.instances {
		if instances[0].Term() != f.terms[i] {
			o.lost++
		}
		if !slices.ContainsFunc(instances, (*leaderelection.Election).IsLeader) {
			o.leaderless++
		}
	}
	return o
}
