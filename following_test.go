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
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/memstore"
)

// neighbours are processes on one machine, which die when a test says so.
type neighbours struct {
	mu   sync.Mutex
	dead map[string]chan struct{}
}

func (n *neighbours) of(process string) chan struct{} {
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

// neighbour is the machine of one of them.
type neighbour struct {
	machine.Real
	*neighbours
	name string
}

func (n neighbour) Process() string { return n.name }

func (n neighbour) Watch(_ context.Context, process string) <-chan struct{} { return n.of(process) }

// start takes part as a process of that name.
func (n *neighbours) start(t *testing.T, store *memstore.Store, name string, opts ...leaderelection.Option) *candidate {
	c := newCandidate(t, store, name, opts...)
	c.RunOn(neighbour{neighbours: n, name: name})
	return c.start(t)
}

// takingOver are a, which leads, and b on one machine, both WithCrashTakeover.
func takingOver(t *testing.T) (here *neighbours, a, b *candidate) {
	here, store := &neighbours{}, memstore.New()
	a = here.start(t, store, "a", leaderelection.WithCrashTakeover()).mustLead(t)
	return here, a, here.start(t, store, "b", leaderelection.WithCrashTakeover())
}

// kill ends a candidate as kill -9 does.
func (n *neighbours) kill(c *candidate) {
	c.crash()
	close(n.of(c.GetInstanceID()))
	synctest.Wait()
}

func TestF41DeadLeaderIsSucceededAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, a, b := takingOver(t)
		pass(3 * heartbeat)
		mustCount(t, 0, "elections", b.events.of(leaderelection.Elected))

		here.kill(a)
		b.mustLead(t)
		if said := b.logs.at(slog.LevelInfo); !slices.Contains(said, "the leader's process died; released its lease") {
			t.Errorf("it says %q", said)
		}
	})
}

func TestF41DeadLeaderKeepsItsLeaseUnlessBothTakeOver(t *testing.T) {
	for name, opts := range map[string][2][]leaderelection.Option{
		"the leader doesn't":   {nil, {leaderelection.WithCrashTakeover()}},
		"the follower doesn't": {{leaderelection.WithCrashTakeover()}, nil},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			var here neighbours
			store := memstore.New()
			a := here.start(t, store, "a", opts[0]...).mustLead(t)
			b := here.start(t, store, "b", opts[1]...)
			here.kill(a)
			pass(belief - time.Second)
			b.mustNotLead(t)
			pass(ttl)
			b.mustLead(t)
		})
	}
}

func TestF41DeathOfAnEarlierLeaderEndsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, a, b := takingOver(t)
		c := here.start(t, a.link.store, "c", leaderelection.WithCrashTakeover())
		pass(time.Second)
		a.mustResign(t)
		pass(2 * retry)
		leader, follower := b, c
		if c.IsLeader() {
			leader, follower = c, b
		}
		leader.mustLead(t)
		here.kill(a)
		pass(2 * heartbeat)
		leader.mustLead(t)
		follower.mustNotLead(t)
	})
}

// The store fails just then: the lease is released as soon as it answers.
func TestF41DeathIsNotForgottenWhileTheStoreFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, a, b := takingOver(t)
		pass(time.Second)
		b.link.next(release, failing(context.DeadlineExceeded), failing(context.DeadlineExceeded))
		here.kill(a)
		pass(time.Second)
		b.mustLead(t)
	})
}
