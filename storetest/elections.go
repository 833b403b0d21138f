package storetest

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

const (
	shortTTL       = 300 * time.Millisecond // TTL of leases that are left to expire
	longTTL        = 30 * time.Second       // TTL of leases that must not expire, even on a slow machine
	waitTimeout    = 20 * time.Second       // for events that must happen eventually; less than longTTL
	pollInterval   = 20 * time.Millisecond
	clockTolerance = 2 * time.Millisecond // stores count in milliseconds, and their clocks are slewed
)

// A storeTest is the state of one Store subtest. It accepts any testing.TB, so that this package's
// tests can observe its failures.
type storeTest struct {
	testing.TB
	open func() contract.Store // returns a new Store for each candidate
}

func newKey() string { return "storetest:" + rand.Text() }

// newElection returns the name of a new election that is ready to grant its lease immediately.
//
// A store that has just started may quarantine an unknown election, that is, refuse to grant the
// lease for the TTL of the first request. newElection therefore acquires and releases a short lease
// first, so that tests that use long leases don't have to wait for a long quarantine.
func (t *storeTest) newElection() string {
	t.Helper()
	key := newKey()
	first := t.candidate(key, "settler", shortTTL)
	first.win()
	first.release()
	return key
}

// A candidate participates in one election by calling the Store directly. It represents a separate,
// newly started process: its Store has nothing cached.
type candidate struct {
	*storeTest
	store contract.Store
	self  contract.Candidate
	held  contract.Lease // the last lease it was granted
}

func (t *storeTest) candidate(key, id string, ttl time.Duration) *candidate {
	t.Helper()
	return &candidate{storeTest: t, store: t.open(), self: contract.Candidate{
		Key: key, InfoKey: key + ":info", ID: id, Hostname: "host-of-" + id, TTL: ttl, Retry: shortTTL,
	}}
}

// callContext returns a context with a deadline, like the one an election passes to each call.
func (t *storeTest) callContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(t.Context(), waitTimeout)
}

// expect makes the call and stops the test unless it succeeds with the verdict want. Any error is a
// failure, because the suite assumes a healthy database.
func (t *storeTest) expect(what string, want contract.Verdict, call func(ctx context.Context) (contract.State, error)) contract.State {
	t.Helper()
	ctx, cancel := t.callContext()
	defer cancel()
	state, err := call(ctx)
	if err != nil || state.Verdict != want {
		t.Fatalf("%s: got verdict %v (term %d) and error %v, want %v", what, state.Verdict, state.Term, err, want)
	}
	return state
}

// bid requests the lease once and reports whether it was granted. It returns errors instead of
// failing the test, because it can be called from any goroutine.
func (c *candidate) bid() (granted bool, err error) {
	ctx, cancel := c.callContext()
	defer cancel()
	bid := contract.Bid{Candidate: c.self, Claim: rand.Text(), SeenTerm: c.held.Term}
	state, err := c.store.Acquire(ctx, bid)
	if err != nil || state.Verdict != contract.Granted {
		return false, err
	}
	c.held = contract.Lease{Candidate: c.self, Claim: bid.Claim, Term: state.Term, Since: state.Now}
	return true, nil
}

// win requests the lease repeatedly until it is granted. It stops the test after an error or after
// waitTimeout.
func (c *candidate) win() {
	c.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(clockTolerance) {
		granted, err := c.bid()
		switch {
		case err != nil:
			c.Fatalf("Acquire: %v", err)
		case granted:
			return
		case time.Now().After(deadline):
			c.Fatalf("%s was not granted the lease within %v, although all earlier leases have ended", c.self.ID, waitTimeout)
		}
	}
}

func (c *candidate) renew(ctx context.Context) (contract.State, error) {
	return c.store.Renew(ctx, c.held)
}

func (c *candidate) read(ctx context.Context) (contract.State, error) {
	return c.store.Read(ctx, c.self)
}

func (c *candidate) release() {
	c.Helper()
	ctx, cancel := c.callContext()
	defer cancel()
	if err := c.store.Release(ctx, c.held, contract.End{}); err != nil {
		c.Errorf("Release: %v", err)
	}
}

// administer returns a function that submits an admin request through Store.Administer. Pass the
// function to storeTest.expect.
func (c *candidate) administer(request contract.AdminRequest) func(ctx context.Context) (contract.State, error) {
	request.By = "operator"
	return func(ctx context.Context) (contract.State, error) { return c.store.Administer(ctx, c.self.Key, request) }
}

// oneLeaseThroughHandovers checks that while candidates acquire, renew and release as fast as they
// can, no two hold the lease at the same time and terms only increase (guarantees P1 and P2 in
// docs/reference/limits.md).
func oneLeaseThroughHandovers(t *storeTest) {
	const terms = 20
	var (
		key     = t.newElection()
		wg      sync.WaitGroup
		mu      sync.Mutex
		leader  string
		last    int64
		changed = time.Now()
		started int
	)
	// The timeout restarts at each handover, so a slow machine does not fail the test.
	running := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return started < terms && time.Since(changed) < waitTimeout
	}
	lead := func(id string, term int64) {
		mu.Lock()
		defer mu.Unlock()
		if leader != "" || term <= last {
			t.Errorf("%s was granted term %d while %q held term %d; want one leader at a time and increasing terms", id, term, leader, last)
		}
		leader, last, changed = id, term, time.Now()
		started++
	}
	end := func() {
		mu.Lock()
		defer mu.Unlock()
		leader = ""
	}
	for i := range 8 {
		c := t.candidate(key, fmt.Sprint("candidate-", i), longTTL)
		wg.Go(func() {
			for ; running(); time.Sleep(time.Millisecond) {
				granted, err := c.bid()
				if err != nil {
					t.Errorf("Acquire: %v", err)
					return
				}
				if !granted {
					continue
				}
				lead(c.self.ID, c.held.Term)
				time.Sleep(time.Millisecond)
				ctx, cancel := c.callContext()
				if renewed, err := c.renew(ctx); err != nil || renewed.Verdict != contract.Granted {
					t.Errorf("Renew by the leader: got verdict %v and error %v, want granted", renewed.Verdict, err)
				}
				cancel()
				end()
				c.release()
			}
		})
	}
	wg.Wait()
	if started < terms {
		t.Errorf("no handover within %v after term number %d, although every lease was released", waitTimeout, started)
	}
}

// leaseEnds checks that a lease that is not renewed expires, but not early, and that late requests
// from its holder don't affect the next lease (F09 and F10 in docs/design/failures.md).
func leaseEnds(t *storeTest) {
	key := t.newElection()
	first, second := t.candidate(key, "first", shortTTL), t.candidate(key, "second", longTTL)
	first.win()
	time.Sleep(shortTTL / 2)
	renewed := time.Now()
	t.expect("Renew", contract.Granted, first.renew)
	second.win()
	if lasted := time.Since(renewed); lasted < shortTTL-clockTolerance {
		t.Errorf("a lease with a TTL of %v was granted to another candidate only %v after its renewal", shortTTL, lasted)
	}
	t.expect("Renew of an expired lease after another was granted", contract.Lost, first.renew)
	first.release()
	if granted, err := first.bid(); granted || err != nil {
		t.Errorf("Acquire while another candidate leads, after a late Release: got granted=%t and error %v, want a refusal", granted, err)
	}
	ctx, cancel := t.callContext()
	defer cancel()
	if err := first.store.Release(ctx, first.held, contract.End{Reason: contract.ReasonDeposed}); err != nil {
		t.Errorf("Release by a deposed leader: %v", err)
	}
	t.expect("Renew by the new leader", contract.Granted, second.renew)
	// A store does not have to keep a history.
	if found, err := first.store.Inspect(ctx, key, 2); err != nil || len(found.Terms) == 2 && found.Terms[1].Reason != contract.ReasonDeposed {
		t.Errorf("Inspect: got terms %+v and error %v, want the first leader's term to have ended as deposed", found.Terms, err)
	}
}

// watch watches the election until the returned function is called. It skips the test if the store
// does not support watching.
func (c *candidate) watch() (<-chan contract.Notification, context.CancelFunc) {
	c.Helper()
	ctx, stop := context.WithCancel(c.Context())
	notifications := c.store.Watch(ctx, c.self.Key, c.self.ID)
	if notifications == nil {
		stop()
		c.Skip("the store does not support watching: Watch returned nil")
	}
	if !awaitNotification(notifications, contract.NotificationMissed, waitTimeout) {
		stop()
		c.Fatalf("no NotificationMissed within %v of starting the watch", waitTimeout)
	}
	return notifications, stop
}

// awaitNotification reports whether the wanted notification arrives within the given time. It
// discards other notifications.
func awaitNotification(notifications <-chan contract.Notification, wanted contract.Notification, within time.Duration) bool {
	for timer := time.After(within); ; {
		select {
		case notification := <-notifications:
			if notification == wanted {
				return true
			}
		case <-timer:
			return false
		}
	}
}

// watchersAreNotified checks that the leader is notified of a step-down request, and that a
// follower whose bid was refused is then notified of the release. Notifications may be lost, but a
// watch that never delivers any is broken (F21 in docs/design/failures.md).
func watchersAreNotified(t *storeTest) {
	key := t.newElection()
	leader, follower := t.candidate(key, "leader", longTTL), t.candidate(key, "follower", longTTL)
	requests, stop := leader.watch()
	defer stop()
	vacancies, stop := follower.watch()
	defer stop()
	for range 5 {
		leader.win()
		if granted, err := follower.bid(); granted || err != nil {
			t.Fatalf("Acquire while another candidate leads: got granted=%t and error %v, want a refusal", granted, err)
		}
		awaitNotification(vacancies, contract.NotificationVacant, pollInterval) // discard a notification that is still in flight
		t.expect("Administer", contract.Granted, leader.administer(contract.AdminRequest{}))
		requested := awaitNotification(requests, contract.NotificationRequest, waitTimeout/5)
		if stepDown := t.expect("Renew", contract.Granted, leader.renew).StepDown; stepDown == nil || stepDown.By != "operator" {
			t.Errorf("Renew after a step-down request: got StepDown = %+v, want the operator's request", stepDown)
		}
		leader.release()
		if awaitNotification(vacancies, contract.NotificationVacant, waitTimeout/5) && requested {
			return
		}
	}
	t.Errorf("in 5 terms, there was none in which both the leader received NotificationRequest and the follower received NotificationVacant")
}

// forgottenElectionBeginsAnew checks that a removed election leaves nothing behind, except that its
// terms keep increasing, and that an election cannot be removed while it has a leader.
func forgottenElectionBeginsAnew(t *storeTest) {
	key := t.newElection()
	earlier, leader := t.candidate(key, "earlier", shortTTL), t.candidate(key, "leader", longTTL)
	earlier.held.Term = 1 << 60 // it has seen a term far above any that the clock would produce
	earlier.win()
	earlier.release()
	leader.win()
	forget := contract.AdminRequest{Kind: contract.RequestForget}
	t.expect("RequestForget while there is a leader", contract.Held, leader.administer(forget))
	leader.release()
	t.expect("RequestForget", contract.Granted, leader.administer(forget))
	t.expect("second RequestForget", contract.Vacant, leader.administer(forget))

	left, err := leader.store.Inspect(t.Context(), key, 10)
	if err != nil || len(left.Terms) > 0 {
		t.Errorf("Inspect of a removed election: got %+v and error %v, want no terms", left, err)
	}
	next := t.candidate(key, "next", shortTTL)
	next.win()
	if next.held.Term <= leader.held.Term {
		t.Errorf("got term %d after the election was removed, want a term greater than %d", next.held.Term, leader.held.Term)
	}
}
