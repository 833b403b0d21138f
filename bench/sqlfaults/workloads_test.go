//go:build linux || darwin

package sqlfaults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/sharding"
)

const (
	heartbeat = leaderelection.DefaultHeartbeatInterval
	ledPrefix = "led"
	fleetSize = 3 // the instances in a burst or a rolling update
)

// settle waits for the calls of the start to finish, and then for a random point between two
// heartbeats.
func settle() { time.Sleep(2*time.Second + rand.N(heartbeat)) }

// steady is one instance that leads some elections and follows others when a fault starts. It must
// keep its terms, and take over one election whose leader stops during the fault.
type steady struct {
	leads, follows int
	inject         func(*instance) // nil if the fault is in the client
	mayLose        int             // the number of led elections, from the first, that the fault blocks
}

func (w steady) run(d *database, c client) error {
	const observation = 15 * time.Second // longer than a lease
	led := numbered(ledPrefix, w.leads)
	vacated := numbered("vacated", min(1, w.follows))
	followed := numbered("followed", w.follows-len(vacated))
	leaving := d.newRival()
	err := cmp.Or(leaving.campaign(vacated).awaitAll(setupTimeout), d.newRival().campaign(followed).awaitAll(setupTimeout))
	if err != nil {
		return fmt.Errorf("starting the rivals: %w", err)
	}

	in := d.newInstance(c)
	blocked := in.campaign(led[:w.mayLose])
	kept := in.campaign(led[w.mayLose:])
	takenOver := in.campaign(vacated)
	in.campaign(followed)
	if err := cmp.Or(blocked.awaitAll(setupTimeout), kept.awaitAll(setupTimeout)); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	settle()
	if w.inject != nil {
		w.inject(in)
	}
	time.Sleep(heartbeat)

	leaving.cancel()
	left := time.Now()
	err = takenOver.awaitAll(observation)
	if err != nil {
		err = fmt.Errorf("takeover: %w", err)
	} else if w.follows > 0 {
		d.Logf("the takeover took %v", time.Since(left).Round(time.Millisecond))
	}
	time.Sleep(observation - time.Since(left))
	if lost := kept.ended.Load(); lost > 0 {
		err = errors.Join(err, fmt.Errorf("lost %d terms in %d elections, want none", lost, kept.elections))
	}
	return err
}

// shutdown is one instance that stops while commits are slow. It must release all of its leases.
type shutdown struct {
	leads  int
	commit time.Duration
}

func (w shutdown) run(d *database, c client) error {
	in := d.newInstance(c)
	names := numbered(ledPrefix, w.leads)
	if err := in.campaign(names).awaitAll(setupTimeout); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	settle()
	d.server.slowCommits(d, w.commit)
	time.Sleep(time.Second)
	in.stop()
	in.proxy.Cut() // the process would exit now

	held := 0
	for _, name := range names {
		state, err := d.direct.Read(d.Context(), contract.Candidate{Key: name})
		must.Succeed(d, err)
		if state.Leader != nil {
			held++
		}
	}
	if held > 0 {
		return fmt.Errorf("%d of %d leases are still held, want none", held, w.leads)
	}
	return nil
}

// burst has jobs that are due at the same time on all instances. Each must start once, and in time.
type burst struct {
	jobs   int
	within time.Duration
}

// hourly is a schedule that includes the given time.
type hourly struct{ due time.Time }

func (h hourly) Next(t time.Time) time.Time {
	offset := h.due.Sub(h.due.Truncate(time.Hour))
	return t.Add(-offset).Truncate(time.Hour).Add(time.Hour + offset)
}

func (w burst) run(d *database, c client) error {
	due := time.Now().Add(10 * time.Second).Truncate(time.Second)
	var mu sync.Mutex
	var starts int
	var last time.Duration
	started := map[string]bool{}
	for range fleetSize {
		in := d.newInstance(c)
		for _, name := range numbered("job", w.jobs) {
			job := func(ctx context.Context) error {
				if at, _ := leaderelection.DueFromContext(ctx); at.Equal(due) {
					mu.Lock()
					starts++
					started[name] = true
					last = time.Since(due)
					mu.Unlock()
				}
				time.Sleep(time.Second)
				return ctx.Err()
			}
			election := in.election(name, leaderelection.WithSchedule(hourly{due}))
			in.start(func(ctx context.Context) error { return election.RunSchedule(ctx, job) })
		}
	}
	// A run whose end was not recorded starts again when its lease has expired.
	time.Sleep(time.Until(due) + w.within + leaderelection.DefaultLockTTL)

	mu.Lock()
	defer mu.Unlock()
	if starts != w.jobs || len(started) != w.jobs || last > w.within {
		return fmt.Errorf("got %d starts of %d jobs within %v, want one each of %d within %v", starts, len(started), last, w.jobs, w.within)
	}
	d.Logf("the last job started after %v", last.Round(time.Millisecond))
	return nil
}

// rollingUpdate replaces the members of a group one by one while commits are slow. No shard may be
// without a leader for longer than maxGap.
type rollingUpdate struct {
	shards int
	commit time.Duration
	maxGap time.Duration
}

func (w rollingUpdate) run(d *database, c client) error {
	g := &group{leaders: make([]*instance, w.shards), vacated: make([]time.Time, w.shards)}
	members := make([]*instance, fleetSize)
	for i := range members {
		members[i] = g.join(d.newInstance(c))
	}
	isSpread := func() bool { return g.isSpreadOver(members) }
	if !happensWithin(setupTimeout, isSpread) {
		return errors.New("the shards were not spread before the update")
	}
	settle()
	d.server.slowCommits(d, w.commit)
	for i, old := range members {
		old.stop()
		members[i] = g.join(d.newInstance(c))
		if !happensWithin(setupTimeout, isSpread) {
			return fmt.Errorf("the shards were not spread within %v of restart %d", setupTimeout, i+1)
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if g.longestGap > w.maxGap {
		return fmt.Errorf("a shard had no leader for %v, want at most %v", g.longestGap, w.maxGap)
	}
	d.Logf("the longest gap was %v", g.longestGap.Round(time.Millisecond))
	return nil
}

// group records who leads each shard.
type group struct {
	mu         sync.Mutex
	leaders    []*instance
	vacated    []time.Time // when each shard's last term ended
	longestGap time.Duration
}

func (g *group) join(in *instance) *instance {
	work := func(ctx context.Context, shard int) error {
		g.begin(shard, in)
		<-ctx.Done()
		g.end(shard)
		return ctx.Err()
	}
	in.start(func(ctx context.Context) error {
		return sharding.Lead(ctx, in.store, *in.config("group"), len(g.leaders), work, in.logger())
	})
	return in
}

func (g *group) begin(shard int, leader *instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaders[shard] = leader
	if !g.vacated[shard].IsZero() {
		g.longestGap = max(g.longestGap, time.Since(g.vacated[shard]))
	}
}

func (g *group) end(shard int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaders[shard] = nil
	g.vacated[shard] = time.Now()
}

// isSpreadOver reports whether every shard has a leader, and every member has its share.
func (g *group) isSpreadOver(members []*instance) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	loads := map[*instance]int{}
	for _, leader := range g.leaders {
		loads[leader]++
	}
	lacksShards := func(member *instance) bool { return loads[member] < len(g.leaders)/len(members) }
	return loads[nil] == 0 && !slices.ContainsFunc(members, lacksShards)
}
