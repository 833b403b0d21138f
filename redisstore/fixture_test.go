package redisstore_test

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

const (
	short       = 500 * time.Millisecond // for leases that the test lets expire
	medium      = 8 * time.Second        // for leases that expire, but only after some other event
	long        = 30 * time.Second       // for leases that must not expire even on a slow machine
	waitTimeout = time.Minute            // timeout for events that must happen eventually
	tolerance   = 2 * time.Millisecond   // tolerance, because Redis counts in milliseconds
)

// fixture is a test fixture with one server and one election. The tests spell out key names as users
// see them, such as "{jobs}:record".
type fixture struct {
	testing.TB
	server *redistest.Server // nil in fake time
	fake   *fakeredis.Server // nil on a real Redis
	admin  *redis.Client     // acts on the server as an operator or another program would
	store  backend
	key    string
}

// inFakeTime runs test in parallel with other tests, on an in-memory Redis with a long uptime.
// Sleeping takes no real time.
func inFakeTime(t *testing.T, test func(*fixture)) {
	t.Helper()
	t.Parallel()
	inBubble(t, test)
}

// inBubble is like inFakeTime without t.Parallel, for a test that uses several fixtures.
func inBubble(t *testing.T, test func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		server := fakeredis.New(fakeredis.WithUptime(time.Hour))
		t.Cleanup(func() { server.Close(); time.Sleep(time.Second) }) // lets subscriptions end
		options := redis.Options{
			// Avoids a DNS lookup, which bubbles cannot share.
			Addr: "127.0.0.1:1", ContextTimeoutEnabled: true,
			Dialer: func(context.Context, string, string) (net.Conn, error) { return server.Dial() },
		}
		admin := redis.NewClient(&options)
		t.Cleanup(func() { _ = admin.Close() })
		test(&fixture{TB: t, fake: server, admin: admin, store: newStore(t, &options), key: "jobs"})
	})
}

// onRedis runs test on a real Redis, in parallel with other tests.
func onRedis(t *testing.T, test func(*fixture), opts ...redistest.Option) {
	t.Helper()
	t.Parallel()
	test(newFixture(t, opts...))
}

// newFixture returns a fixture with a dedicated Redis. Its elections have exactly the permissions
// listed in docs/stores/redis-users.md.
func newFixture(t testing.TB, opts ...redistest.Option) *fixture {
	server := redistest.Start(t, opts...)
	server.PermitUser(minimalUser, electorRules(t, "jobs")...)
	trial := &fixture{TB: t, server: server, admin: server.Client(t), key: "jobs"}
	trial.store = newStore(t, trial.options())
	return trial
}

// options returns the client options for the fixture's ACL user.
func (f *fixture) options() *redis.Options {
	options := f.server.Options()
	options.Username, options.Password = minimalUser, password
	return options
}

// forKey returns a fixture for another election on the same server.
func (f *fixture) forKey(key string) *fixture {
	if f.server != nil {
		f.server.PermitUser(minimalUser, "allkeys", "allchannels") // the allowed commands stay the same
	}
	other := *f
	other.key = key
	return &other
}

// backend is a store that can create further stores over the same client. Each candidate gets a
// separate store, as in production, because a store remembers what its process has seen.
type backend struct {
	contract.Store
	another func() contract.Store
}

// newStore returns a store with a new client, which is closed when the test ends.
func newStore(t testing.TB, options *redis.Options, opts ...redisstore.Option) backend {
	return storeWithClient(t, redis.NewClient(options), opts...)
}

func storeWithClient(t testing.TB, client redis.UniversalClient, opts ...redisstore.Option) backend {
	t.Cleanup(func() { _ = client.Close() })
	another := func() contract.Store { return redisstore.New(client, opts...) }
	return backend{another(), another}
}

// do executes a command as an operator would from redis-cli.
func (f *fixture) do(args ...any) any {
	f.Helper()
	reply, err := f.admin.Do(f.Context(), args...).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		f.Fatalf("command %v failed: %v", args, err)
	}
	return reply
}

// withoutQuarantine completes the election's first term, and with it the quarantine of a newly started
// server. The test can then use long leases without waiting.
func (f *fixture) withoutQuarantine() *fixture {
	f.Helper()
	f.candidate("settler", 100*time.Millisecond).win().release()
	return f
}

func (f *fixture) candidate(id string, ttl time.Duration) *candidate {
	return &candidate{fixture: f, store: f.store.another(), who: contract.Candidate{
		Key: f.key, InfoKey: f.key + ":info", ID: id, Hostname: "host-of-" + id, TTL: ttl, Retry: short,
	}}
}

// callResult is the result of a call, with the times between which the server executed it.
type callResult struct {
	contract.State
	sent, received time.Time
}

// candidate is a candidate whose store calls the test makes explicitly.
type candidate struct {
	*fixture
	store contract.Store
	who   contract.Candidate
	seen  int64 // the highest term that the candidate has seen
	ttl   time.Duration
}

// withSeenTerm records that c has seen the given term and lease TTL, and returns c.
func (c *candidate) withSeenTerm(term int64, ttl time.Duration) *candidate {
	c.seen, c.ttl = term, ttl
	return c
}

func (c *candidate) try(request func(context.Context) (contract.State, error)) (callResult, error) {
	ctx, cancel := context.WithTimeout(c.Context(), waitTimeout/3) // WithReplicaAcks can use half of this
	defer cancel()
	sent := time.Now()
	state, err := request(ctx)
	return callResult{state, sent, time.Now()}, err
}

func newClaim() string { return rand.Text() }

func (c *candidate) bidFunc(claim string) func(context.Context) (contract.State, error) {
	bid := contract.Bid{Candidate: c.who, Claim: claim, SeenTerm: c.seen, SeenTTL: c.ttl}
	return func(ctx context.Context) (contract.State, error) { return c.store.Acquire(ctx, bid) }
}

func (c *candidate) acquire(claim string) callResult {
	c.Helper()
	a, err := c.try(c.bidFunc(claim))
	must.Succeed(c, err)
	return a
}

// expectRefused bids, and expects anything but a grant.
func (c *candidate) expectRefused(when string) callResult {
	c.Helper()
	a := c.acquire(newClaim())
	if a.Verdict != contract.Held && a.Verdict != contract.Quarantined {
		c.Fatalf("%s: Acquire by %s got %v (term %d), want held or quarantined", when, c.who.ID, a.Verdict, a.Term)
	}
	return a
}

// win bids until the lease is granted. It fails the test if a refusal extends the remaining time
// that the server reported earlier.
func (c *candidate) win() *lease {
	c.Helper()
	var due time.Time
	for {
		claim := newClaim()
		a := c.acquire(claim)
		if a.Verdict == contract.Granted {
			return c.leaseOf(claim, a)
		}
		if a.Verdict != contract.Held && a.Verdict != contract.Quarantined {
			c.Fatalf("Acquire with a new claim got %v, want granted, held or quarantined", a.Verdict)
		}
		if !due.IsZero() && a.sent.After(due) {
			c.Fatalf("got %v with %v remaining after the previously reported wait had passed, want granted", a.Verdict, a.Remaining)
		}
		if expiry := a.received.Add(a.Remaining + tolerance); due.IsZero() || expiry.Before(due) {
			due = expiry
		}
		if a.Remaining < 0 || a.Remaining > waitTimeout {
			c.Fatalf("got %v remaining, want between 0 and %v", a.Remaining, waitTimeout)
		}
		time.Sleep(a.Remaining/8 + time.Millisecond)
	}
}

func (c *candidate) leaseOf(claim string, granted callResult) *lease {
	held := contract.Lease{Candidate: c.who, Claim: claim, Term: granted.Term, Since: granted.Now}
	return &lease{candidate: c, held: held, confirmed: granted}
}

func (c *candidate) readOnce() (callResult, error) {
	return c.try(func(ctx context.Context) (contract.State, error) { return c.store.Read(ctx, c.who) })
}

func (c *candidate) read() callResult {
	c.Helper()
	a, err := c.readOnce()
	must.Succeed(c, err)
	return a
}

// lease is a granted lease.
type lease struct {
	*candidate
	held      contract.Lease
	confirmed callResult // the grant, or the last renewal
}

func (l *lease) tryRenew() (callResult, error) {
	return l.try(func(ctx context.Context) (contract.State, error) { return l.store.Renew(ctx, l.held) })
}

// renew expects a renewal to succeed in the same term.
func (l *lease) renew(when string) callResult {
	l.Helper()
	a, err := l.tryRenew()
	if err != nil || a.Verdict != contract.Granted || a.Term != l.held.Term {
		l.Fatalf("%s: Renew by %s got %v, term %d, error %v; want granted, term %d", when, l.who.ID, a.Verdict, a.Term, err, l.held.Term)
	}
	l.confirmed = a
	return a
}

// awaitRenewal waits until the server responds, and then expects a renewal to succeed.
func (l *lease) awaitRenewal(when string) {
	l.Helper()
	await.That(l, "a renewal "+when, func() bool { _, err := l.tryRenew(); return err == nil })
	l.renew(when)
}

// expectLost expects a renewal to report that the lease is lost.
func (l *lease) expectLost(when string) {
	l.Helper()
	a, err := l.tryRenew()
	if err != nil || a.Verdict != contract.Lost {
		l.Fatalf("%s: Renew by %s got %v, error %v; want lost", when, l.who.ID, a.Verdict, err)
	}
}

func (l *lease) tryRelease() error {
	_, err := l.try(func(ctx context.Context) (contract.State, error) {
		return contract.State{}, l.store.Release(ctx, l.held, contract.End{Reason: "tested"})
	})
	return err
}

func (l *lease) release() {
	l.Helper()
	must.Succeed(l, l.tryRelease())
}

// awaitExpiry waits until the lease has certainly ended.
func (l *lease) awaitExpiry() {
	time.Sleep(time.Until(l.confirmed.received.Add(l.who.TTL + tolerance)))
}

// expectHeld expects rival bids to be refused and to name l's holder as the leader.
func (l *lease) expectHeld(when string) {
	l.Helper()
	for _, seen := range []int64{0, l.held.Term} {
		a := l.candidate.fixture.candidate("rival", l.who.TTL).withSeenTerm(seen, l.who.TTL).expectRefused(when)
		if a.Verdict != contract.Held || a.Leader == nil || a.Leader.InstanceID != l.who.ID || a.Leader.Term != l.held.Term {
			l.Fatalf("%s: a rival's bid got %v and leader %+v, want held by %s in term %d", when, a.Verdict, a.Leader, l.who.ID, l.held.Term)
		}
	}
}

// expectSuccessorOf expects l to have been granted after earlier expired, and in a higher term.
func (l *lease) expectSuccessorOf(earlier *lease) {
	l.Helper()
	if end := earlier.confirmed.sent.Add(earlier.who.TTL - tolerance); l.confirmed.received.Before(end) {
		l.Errorf("%s was granted the lease %v before the lease of %s could have expired", l.who.ID, end.Sub(l.confirmed.received), earlier.who.ID)
	}
	if l.held.Term <= earlier.held.Term {
		l.Errorf("got term %d after term %d, want a higher term", l.held.Term, earlier.held.Term)
	}
}
