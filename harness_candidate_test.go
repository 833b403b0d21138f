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

// TestMain fails if a goroutine outlives the tests, which shows that none outlives Start.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// These are the timings of every candidate, unless a test overrides them.
const (
	ttl       = leaderelection.DefaultLockTTL
	heartbeat = leaderelection.DefaultHeartbeatInterval
	retry     = leaderelection.DefaultRetryInterval
	margin    = ttl / 10
	belief    = ttl - margin // how long a leader trusts a lease, from when it sent the request
	drain     = leaderelection.DefaultDrainTimeout
)

// candidate is an Election under test, with its store connection, clocks, events and logs.
type candidate struct {
	*leaderelection.Election
	link   *link
	clocks *leaderelection.Clocks
	events *eventLog
	logs   *logbook

	cancel context.CancelFunc // cancels the context of Start
	done   chan struct{}      // closed when Start has returned
	err    error              // the result of Start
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

// rival creates another candidate for the same election.
func (c *candidate) rival(t *testing.T, id string, opts ...leaderelection.Option) *candidate {
	t.Helper()
	return newCandidate(t, c.link.store, id, opts...)
}

// asNewcomer runs a test in fake time with an empty store and a candidate "a" that has not started.
func asNewcomer(t *testing.T, test func(*testing.T, *candidate)) {
	synctest.Test(t, func(t *testing.T) { test(t, newCandidate(t, memstore.New(), "a")) })
}

// asLeader is like asNewcomer, but the candidate is already the leader.
func asLeader(t *testing.T, test func(*testing.T, *candidate)) {
	asNewcomer(t, func(t *testing.T, c *candidate) { test(t, c.start(t).mustLead(t)) })
}

// leaderAndFollower starts leader a and follower b on a new store.
func leaderAndFollower(t *testing.T) (store *memstore.Store, a, b *candidate) {
	t.Helper()
	store = memstore.New()
	a = newCandidate(t, store, "a").start(t).mustLead(t)
	return store, a, newCandidate(t, store, "b").start(t)
}

// inFakeTime runs a subtest in a synctest bubble, where time advances when all goroutines block.
func inFakeTime(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// start runs Start in the background until the test stops it or ends.
func (c *candidate) start(t *testing.T) *candidate {
	return c.run(t, c.Start)
}

// lead is like start, but runs Lead.
func (c *candidate) lead(t *testing.T, work func(context.Context) error) *candidate {
	return c.run(t, func(ctx context.Context) error { return c.Lead(ctx, work) })
}

// once is like start, but runs Once with an hourly job.
func (c *candidate) once(t *testing.T, job func(context.Context) error) *candidate {
	return c.run(t, func(ctx context.Context) error { _, err := c.Once(ctx, time.Hour, job); return err })
}

// leadRecording makes c the leader and returns a channel that receives each term's work context.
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

// leadRecording creates a single candidate on a new store and calls its leadRecording method.
func leadRecording(t *testing.T) (*candidate, <-chan context.Context) {
	t.Helper()
	c := newCandidate(t, memstore.New(), "a")
	return c, c.leadRecording(t)
}

func (c *candidate) run(t *testing.T, take func(context.Context) error) *candidate {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	if c.cancel != nil {
		<-c.done // wait for the previous run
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
		t.Fatalf("the candidacy returned %v, want %v", c.err, want)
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

// crash permanently disconnects c from the store, as if its process had died.
func (c *candidate) crash() { c.link.breaks(blackHole, everything...) }

// cutOffFor makes all store calls fail for the given time.
func (c *candidate) cutOffFor(d time.Duration) {
	if d > 0 {
		c.link.breaks(failing(errBroken), everything...)
		time.AfterFunc(d, c.link.heal)
	}
}

// depose releases c's lease without c's knowledge, using the claim of c's last bid.
func (c *candidate) depose(t *testing.T) {
	t.Helper()
	bids := c.link.sent(acquire)
	lease := contract.Lease{Candidate: contract.Candidate{Key: leaderelection.DefaultRedisKeyName}, Claim: bids[len(bids)-1].claim}
	must.Succeed(t, c.link.store.Release(t.Context(), lease, contract.End{}))
}

// leaderIn reads the leader's ID directly from the store, or "" if there is no leader. It also
// works in goroutines that briefly outlive the test's context.
func leaderIn(t *testing.T, store *memstore.Store) string {
	t.Helper()
	state, err := store.Read(context.WithoutCancel(t.Context()), contract.Candidate{Key: leaderelection.DefaultRedisKeyName})
	must.Succeed(t, err)
	if state.Leader == nil {
		return ""
	}
	return state.Leader.InstanceID
}

// mustBeHeldBy fails the test unless want holds the lease in the store. "" means no leader.
func mustBeHeldBy(t *testing.T, store *memstore.Store, want string) {
	t.Helper()
	if leader := leaderIn(t, store); leader != want {
		t.Fatalf("%q holds the lease, want %q", leader, want)
	}
}

// pass advances fake time by d and waits until all goroutines are blocked again.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// untilCancelled is work that returns when its context is canceled.
func untilCancelled(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// passToRenewal advances fake time until the next renewal has been sent.
func (c *candidate) passToRenewal() {
	for sent, tries := len(c.link.sent(renew)), 0; len(c.link.sent(renew)) == sent && tries < 1000; tries++ {
		pass(heartbeat / 1000)
	}
}
