package leaderelection_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// No goroutine outlives the tests, and so none outlives Start.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The pace of all candidates that a test does not configure otherwise.
const (
	ttl       = leaderelection.DefaultLockTTL
	heartbeat = leaderelection.DefaultHeartbeatInterval
	retry     = leaderelection.DefaultRetryInterval
	margin    = ttl / 10
	belief    = ttl - margin // how long a lease is believed in, from the sending of its request
	drain     = leaderelection.DefaultDrainTimeout
)

// candidate is an Election under test, with everything that can be seen of it.
type candidate struct {
	*leaderelection.Election
	link   *link
	clocks *leaderelection.Clocks
	events *eventLog
	logs   *logbook

	cancel context.CancelFunc // ends the ctx of Start
	done   chan struct{}      // closed when Start has returned
	err    error              // what it returned
}

func newCandidate(t *testing.T, store *memstore.Store, id string, opts ...leaderelection.Option) *candidate {
	t.Helper()
	return newCandidateWith(t, store, leaderelection.Config{InstanceID: id}, opts...)
}

func newCandidateWith(t *testing.T, store *memstore.Store, config leaderelection.Config, opts ...leaderelection.Option) *candidate {
	t.Helper()
	c := &candidate{
		link:   newLink(t, store),
		clocks: &leaderelection.Clocks{},
		events: &eventLog{},
		logs:   &logbook{},
		done:   make(chan struct{}),
	}
	opts = append([]leaderelection.Option{leaderelection.WithLogger(c.logs.logger()), leaderelection.WithObserver(c.events)}, opts...)
	election, err := leaderelection.New(c.link, &config, opts...)
	must.Succeed(t, err)
	c.Election = election
	c.UseClocks(c.clocks)
	return c
}

// rival makes another candidate for the same election.
func (c *candidate) rival(t *testing.T, id string, opts ...leaderelection.Option) *candidate {
	t.Helper()
	return newCandidate(t, c.link.store, id, opts...)
}

// asNewcomer runs a test in fake time, with a candidate "a" that has not begun, in an empty store.
func asNewcomer(t *testing.T, test func(*testing.T, *candidate)) {
	synctest.Test(t, func(t *testing.T) { test(t, newCandidate(t, memstore.New(), "a")) })
}

// asLeader is asNewcomer once that leads.
func asLeader(t *testing.T, test func(*testing.T, *candidate)) {
	asNewcomer(t, func(t *testing.T, c *candidate) { test(t, c.start(t).mustLead(t)) })
}

// leaderAndFollower are a and b in a store of their own.
func leaderAndFollower(t *testing.T) (store *memstore.Store, a, b *candidate) {
	t.Helper()
	store = memstore.New()
	a = newCandidate(t, store, "a").start(t).mustLead(t)
	return store, a, newCandidate(t, store, "b").start(t)
}

// inFakeTime runs a subtest in which time passes while everything waits.
func inFakeTime(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// start runs Start until the test ends, or until the test ends it.
func (c *candidate) start(t *testing.T) *candidate {
	return c.run(t, c.Start)
}

// lead runs Lead likewise.
func (c *candidate) lead(t *testing.T, work func(context.Context) error) *candidate {
	return c.run(t, func(ctx context.Context) error { return c.Lead(ctx, work) })
}

// once runs Once likewise, for a job of each hour.
func (c *candidate) once(t *testing.T, job func(context.Context) error) *candidate {
	return c.run(t, func(ctx context.Context) error { _, err := c.Once(ctx, time.Hour, job); return err })
}

// leadRecording has c lead, and returns the ctx of its work, term by term.
func (c *candidate) leadRecording(t *testing.T) <-chan context.Context {
	t.Helper()
	works := make(chan context.Context, 16)
	c.lead(t, func(ctx context.Context) error {
		works <- ctx
		<-ctx.Done()
		return nil
	}).mustLead(t)
	return works
}

// leadRecording is that of the only candidate.
func leadRecording(t *testing.T) (*candidate, <-chan context.Context) {
	t.Helper()
	c := newCandidate(t, memstore.New(), "a")
	return c, c.leadRecording(t)
}

func (c *candidate) run(t *testing.T, take func(context.Context) error) *candidate {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	if c.cancel != nil {
		<-c.done // it was run before
	}
	c.cancel = cancel
	done := make(chan struct{})
	c.done = done
	go func() {
		defer close(done)
		c.err = take(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-done
	})
	synctest.Wait()
	return c
}

// mustLead fails the test unless c leads.
func (c *candidate) mustLead(t *testing.T) *candidate {
	t.Helper()
	if !c.IsLeader() {
		t.Fatalf("%s does not lead; its events: %v", c.GetInstanceID(), c.events.kinds())
	}
	return c
}

// mustNotLead fails the test if c leads.
func (c *candidate) mustNotLead(t *testing.T) {
	t.Helper()
	if c.IsLeader() {
		t.Fatalf("%s leads; its events: %v", c.GetInstanceID(), c.events.kinds())
	}
}

// mustReturn waits for Start or Lead, and fails the test unless it returned want.
func (c *candidate) mustReturn(t *testing.T, want error) {
	t.Helper()
	<-c.done
	if !errors.Is(c.err, want) {
		t.Fatalf("it returned %v, want %v", c.err, want)
	}
}

func (c *candidate) mustStop(t *testing.T) {
	t.Helper()
	must.Be(t, c.Stop(), nil)
}

func (c *candidate) mustResign(t *testing.T) {
	t.Helper()
	must.Succeed(t, c.Resign(t.Context()))
}

func (c *candidate) returned() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// crash cuts c off for good, as the end of its process would.
func (c *candidate) crash() { c.link.breaks(blackHole, everything...) }

// depose takes c's lease away behind its back, by the claim of its last bid.
func (c *candidate) depose(t *testing.T) {
	t.Helper()
	bids := c.link.sent(acquire)
	lease := contract.Lease{Candidate: contract.Candidate{Key: leaderelection.DefaultRedisKeyName}, Claim: bids[len(bids)-1].claim}
	must.Succeed(t, c.link.store.Release(t.Context(), lease, contract.End{}))
}

// leaderIn asks the store itself who leads, "" if nobody. It may also be asked by what goes
// on for a moment when the test has ended.
func leaderIn(t *testing.T, store *memstore.Store) string {
	t.Helper()
	state, err := store.Read(context.WithoutCancel(t.Context()), contract.Candidate{Key: leaderelection.DefaultRedisKeyName})
	must.Succeed(t, err)
	if state.Leader == nil {
		return ""
	}
	return state.Leader.InstanceID
}

// mustBeHeldBy fails the test unless that instance has the lease in the store; "" for nobody.
func mustBeHeldBy(t *testing.T, store *memstore.Store, want string) {
	t.Helper()
	if leader := leaderIn(t, store); leader != want {
		t.Fatalf("%q holds the lease, want %q", leader, want)
	}
}

// pass lets time pass, and everything happen that then happens.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// untilCancelled is work that does as it is told.
func untilCancelled(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// passToRenewal lets time pass until the next renewal is under way, or answered.
func (c *candidate) passToRenewal() {
	for sent, tries := len(c.link.sent(renew)), 0; len(c.link.sent(renew)) == sent && tries < 1000; tries++ {
		pass(heartbeat / 1000)
	}
}
