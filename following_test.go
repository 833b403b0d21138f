package leaderelection_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// neighbors simulates processes on one machine, which die when the test kills them.
type neighbors struct {
	mu   sync.Mutex
	dead map[string]chan struct{}
}

func (n *neighbors) of(process string) chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.dead == nil {
		n.dead = map[string]chan struct{}{}
	}
	if n.dead[process] == nil {
		n.dead[process] = make(chan struct{})
	}
	return n.dead[process]
}

// neighbor is the machine as one of those processes sees it.
type neighbor struct {
	machine.Real
	*neighbors
	name string
}

func (n neighbor) Process() string { return n.name }

func (n neighbor) Watch(_ context.Context, process string) <-chan struct{} { return n.of(process) }

// start starts a candidate as the process with the given name.
func (n *neighbors) start(t *testing.T, store *memstore.Store, name string, opts ...leaderelection.Option) *candidate {
	c := newCandidate(t, store, name, opts...)
	c.RunOn(neighbor{neighbors: n, name: name})
	return c.start(t)
}

// startTakeoverPair starts leader a and follower b on one machine, both with WithCrashTakeover.
func startTakeoverPair(t *testing.T) (here *neighbors, a, b *candidate) {
	here, store := &neighbors{}, memstore.New()
	a = here.start(t, store, "a", leaderelection.WithCrashTakeover()).mustLead(t)
	return here, a, here.start(t, store, "b", leaderelection.WithCrashTakeover())
}

// kill simulates kill -9 of a candidate.
func (n *neighbors) kill(c *candidate) {
	c.crash()
	close(n.of(c.GetInstanceID()))
	synctest.Wait()
}

func TestF41DeadLeaderIsReplacedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, a, b := startTakeoverPair(t)
		advance(3 * heartbeat)
		mustCount(t, 0, "elections", b.events.of(leaderelection.Elected))

		here.kill(a)
		b.mustLead(t)
		if logged := b.logs.at(slog.LevelInfo); !slices.Contains(logged, "the leader's process died; released its lease") {
			t.Errorf("info logs = %q, want one about the dead leader", logged)
		}
	})
}

func TestF41DeadLeaderKeepsItsLeaseUnlessBothTakeOver(t *testing.T) {
	for name, opts := range map[string][2][]leaderelection.Option{
		"only the follower takes over": {nil, {leaderelection.WithCrashTakeover()}},
		"only the leader takes over":   {{leaderelection.WithCrashTakeover()}, nil},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			var here neighbors
			store := memstore.New()
			a := here.start(t, store, "a", opts[0]...).mustLead(t)
			b := here.start(t, store, "b", opts[1]...)
			here.kill(a)
			advance(trustWindow - time.Second)
			b.mustNotLead(t)
			advance(ttl)
			b.mustLead(t)
		})
	}
}

func TestF41DeathOfAnEarlierLeaderIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, a, b := startTakeoverPair(t)
		c := here.start(t, a.link.store, "c", leaderelection.WithCrashTakeover())
		advance(time.Second)
		a.mustResign(t)
		advance(2 * retry)
		leader, follower := b, c
		if c.IsLeader() {
			leader, follower = c, b
		}
		leader.mustLead(t)
		here.kill(a)
		advance(2 * heartbeat)
		leader.mustLead(t)
		follower.mustNotLead(t)
	})
}

// If the store fails at that moment, the lease is released as soon as the store recovers.
func TestF41DeathIsNotForgottenWhileTheStoreFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, a, b := startTakeoverPair(t)
		advance(time.Second)
		b.link.injectOnce(release, failing(context.DeadlineExceeded), failing(context.DeadlineExceeded))
		here.kill(a)
		advance(time.Second)
		b.mustLead(t)
	})
}

func TestCrashTakeoverWarnsOnlyWhereItHasNoEffect(t *testing.T) {
	for process, want := range map[string]int{"": 1, "a": 0} {
		synctest.Test(t, func(t *testing.T) {
			logs, store := &logRecorder{}, hooks.Attach(memstore.New(), hooks.Hooks{Machine: neighbor{name: process}})
			_, err := leaderelection.New(store, leaderelection.NewConfig("ingest"), leaderelection.WithLogger(logs.logger()), leaderelection.WithCrashTakeover())
			must.Succeed(t, err)
			synctest.Wait()
			mustCount(t, want, "warnings", logs.containing(slog.LevelWarn, "WithCrashTakeover has no effect"))
		})
	}
}
