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
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/redisstore"
)

const (
	short    = 500 * time.Millisecond // for leases that are left to end
	medium   = 8 * time.Second        // for leases that are left to end, but not before something else has happened
	long     = 30 * time.Second       // for leases that must stand however slow the machine is
	patience = time.Minute            // for what must happen, but at no certain moment
	grain    = 2 * time.Millisecond   // Redis counts milliseconds
)

// trial is one server and one election on it. What the election keeps there is
// written out in the tests as users find it: "{jobs}:record" and so on.
type trial struct {
	testing.TB
	server *redistest.Server // nil in fake time
	fake   *fakeredis.Server // nil on a real Redis
	admin  *redis.Client     // does to the server what others do to it
	store  backend
	key    string
}

// inFakeTime runs test beside other tests, on a Redis in memory that has been up for long. Waiting takes no time.
func inFakeTime(t *testing.T, test func(*trial)) {
	t.Helper()
	t.Parallel()
	inBubble(t, test)
}

// inBubble is inFakeTime for a test that has several trials.
func inBubble(t *testing.T, test func(*trial)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		server := fakeredis.New(fakeredis.WithUptime(time.Hour))
		t.Cleanup(func() { server.Close(); time.Sleep(time.Second) }) // in which subscriptions end
		options := redis.Options{
			Addr: "127.0.0.1:1", ContextTimeoutEnabled: true, // a name would be looked up, which no two bubbles may
			Dialer: func(context.Context, string, string) (net.Conn, error) { return server.Dial() },
		}
		admin := redis.NewClient(&options)
		t.Cleanup(func() { _ = admin.Close() })
		test(&trial{TB: t, fake: server, admin: admin, store: newStore(t, &options), key: "jobs"})
	})
}

// onRedis runs test on a real Redis, beside other tests.
func onRedis(t *testing.T, test func(*trial), opts ...redistest.Option) {
	t.Helper()
	t.Parallel()
	test(newTrial(t, opts...))
}

// newTrial returns a trial on a Redis of its own. Its elections have the permissions that docs/redis.md
// says they need, and no others.
func newTrial(t testing.TB, opts ...redistest.Option) *trial {
	server := redistest.Start(t, opts...)
	server.PermitUser(minimalUser, documentedRules(t, "on", "jobs")...)
	trial := &trial{TB: t, server: server, admin: server.Client(t), key: "jobs"}
	trial.store = newStore(t, trial.options())
	return trial
}

// options are those of the trial's user.
func (t *trial) options() *redis.Options {
	options := t.server.Options()
	options.Username, options.Password = minimalUser, password
	return options
}

// on is another election on the same server.
func (t *trial) on(key string) *trial {
	if t.server != nil {
		t.server.PermitUser(minimalUser, "allkeys", "allchannels") // commands are as few as ever
	}
	other := *t
	other.key = key
	return &other
}

// backend is a store that makes others over the same client. Each candidate gets one of
// its own, as in real life: a store remembers what its process has seen.
type backend struct {
	contract.Store
	another func() contract.Store
}

// newStore returns a store with a client of its own, which the test closes.
func newStore(t testing.TB, options *redis.Options, opts ...redisstore.Option) backend {
	return storeOver(t, redis.NewClient(options), opts...)
}

func storeOver(t testing.TB, client redis.UniversalClient, opts ...redisstore.Option) backend {
	t.Cleanup(func() { _ = client.Close() })
	another := func() contract.Store { return redisstore.New(client, opts...) }
	return backend{another(), another}
}

// do has the server execute a command, as somebody does at its command line.
func (t *trial) do(args ...any) any {
	t.Helper()
	reply, err := t.admin.Do(t.Context(), args...).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		t.Fatalf("%v: %v", args, err)
	}
	return reply
}

// settled has the election's first use behind it, and with it the quarantine of
// a server that has only just started. Leases may then be long.
func (t *trial) settled() *trial {
	t.Helper()
	t.candidate("settler", 100*time.Millisecond).win().release()
	return t
}

func (t *trial) candidate(id string, ttl time.Duration) *candidate {
	return &candidate{trial: t, store: t.store.another(), who: contract.Candidate{
		Key: t.key, InfoKey: t.key + ":info", ID: id, Hostname: "host-of-" + id, TTL: ttl, Retry: short,
	}}
}

// answer is what a call returned, and the two moments between which the server
// executed it.
type answer struct {
	contract.State
	sent, received time.Time
}

// candidate takes part by hand.
type candidate struct {
	*trial
	store contract.Store
	who   contract.Candidate
	seen  int64 // the highest term it has heard of
	ttl   time.Duration
}

// thatHasSeen returns c, which has heard of a term and of its lease's TTL.
func (c *candidate) thatHasSeen(term int64, ttl time.Duration) *candidate {
	c.seen, c.ttl = term, ttl
	return c
}

func (c *candidate) try(request func(context.Context) (contract.State, error)) (answer, error) {
	ctx, cancel := context.WithTimeout(c.Context(), patience/3) // of which replicas may take half (WithReplicaAcks)
	defer cancel()
	sent := time.Now()
	state, err := request(ctx)
	return answer{state, sent, time.Now()}, err
}

func newClaim() string { return rand.Text() }

func (c *candidate) bidOf(claim string) func(context.Context) (contract.State, error) {
	bid := contract.Bid{Candidate: c.who, Claim: claim, SeenTerm: c.seen, SeenTTL: c.ttl}
	return func(ctx context.Context) (contract.State, error) { return c.store.Acquire(ctx, bid) }
}

func (c *candidate) acquire(claim string) answer {
	c.Helper()
	a, err := c.try(c.bidOf(claim))
	must.Succeed(c, err)
	return a
}

// refused bids, and expects anything but a grant.
func (c *candidate) refused(when string) answer {
	c.Helper()
	a := c.acquire(newClaim())
	if a.Verdict != contract.Held && a.Verdict != contract.Quarantined {
		c.Fatalf("%s: Acquire of %s answered %v (term %d), want held or quarantined", when, c.who.ID, a.Verdict, a.Term)
	}
	return a
}

// win bids until it is granted a lease, and holds the server to the time that it
// says remains: no refusal may prolong it.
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
			c.Fatalf("Acquire with a new claim answered %v", a.Verdict)
		}
		if !due.IsZero() && a.sent.After(due) {
			c.Fatalf("refused (%v) when the time that was told to remain is over, %v remaining now", a.Verdict, a.Remaining)
		}
		if told := a.received.Add(a.Remaining + grain); due.IsZero() || told.Before(due) {
			due = told
		}
		if a.Remaining < 0 || a.Remaining > patience {
			c.Fatalf("%v remaining: that is nothing to wait for", a.Remaining)
		}
		time.Sleep(a.Remaining/8 + time.Millisecond)
	}
}

func (c *candidate) leaseOf(claim string, granted answer) *lease {
	held := contract.Lease{Candidate: c.who, Claim: claim, Term: granted.Term, Since: granted.Now}
	return &lease{candidate: c, held: held, confirmed: granted}
}

func (c *candidate) readOnce() (answer, error) {
	return c.try(func(ctx context.Context) (contract.State, error) { return c.store.Read(ctx, c.who) })
}

func (c *candidate) read() answer {
	c.Helper()
	a, err := c.readOnce()
	must.Succeed(c, err)
	return a
}

// lease is one that was granted.
type lease struct {
	*candidate
	held      contract.Lease
	confirmed answer // the grant, or the last renewal
}

func (l *lease) tryRenew() (answer, error) {
	return l.try(func(ctx context.Context) (contract.State, error) { return l.store.Renew(ctx, l.held) })
}

// renew expects the lease to stand and to go on in the same term.
func (l *lease) renew(when string) answer {
	l.Helper()
	a, err := l.tryRenew()
	if err != nil || a.Verdict != contract.Granted || a.Term != l.held.Term {
		l.Fatalf("%s: Renew of %s answered %v, term %d, %v; want granted, term %d", when, l.who.ID, a.Verdict, a.Term, err, l.held.Term)
	}
	l.confirmed = a
	return a
}

// goesOn expects the lease to stand as soon as the server answers.
func (l *lease) goesOn(when string) {
	l.Helper()
	await.That(l, "a renewal "+when, func() bool { _, err := l.tryRenew(); return err == nil })
	l.renew(when)
}

// lost expects the lease to be another's, or nobody's.
func (l *lease) lost(when string) {
	l.Helper()
	a, err := l.tryRenew()
	if err != nil || a.Verdict != contract.Lost {
		l.Fatalf("%s: Renew of %s answered %v, %v; want lost", when, l.who.ID, a.Verdict, err)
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

// end waits until the lease has certainly ended.
func (l *lease) end() { time.Sleep(time.Until(l.confirmed.received.Add(l.who.TTL + grain))) }

// stands expects everybody to see l's lease, and nobody else to get it.
func (l *lease) stands(when string) {
	l.Helper()
	for _, seen := range []int64{0, l.held.Term} {
		a := l.candidate.trial.candidate("rival", l.who.TTL).thatHasSeen(seen, l.who.TTL).refused(when)
		if a.Verdict != contract.Held || a.Leader == nil || a.Leader.InstanceID != l.who.ID || a.Leader.Term != l.held.Term {
			l.Fatalf("%s: a bid was answered %v, leader %+v; want held by %s in term %d", when, a.Verdict, a.Leader, l.who.ID, l.held.Term)
		}
	}
}

// succeeds expects l to have been granted after the time of earlier, in a higher term.
func (l *lease) succeeds(earlier *lease) {
	l.Helper()
	if end := earlier.confirmed.sent.Add(earlier.who.TTL - grain); l.confirmed.received.Before(end) {
		l.Errorf("%s was granted the lease %v before that of %s could have ended", l.who.ID, end.Sub(l.confirmed.received), earlier.who.ID)
	}
	if l.held.Term <= earlier.held.Term {
		l.Errorf("term %d follows term %d", l.held.Term, earlier.held.Term)
	}
}
