package storecases

import (
	"crypto/rand"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

const sharedKey = "jobs"

// RedisDatabasesAreIndependent checks that a handover in database 1 does not affect the election in
// database 0, although both have the same election name and InstanceIDs. The function open returns
// a new store over the database with the given number.
func RedisDatabasesAreIndependent(t *testing.T, open func(database int) contract.Store) {
	t.Helper()
	leader, follower := join(t, open(0), "a"), join(t, open(0), "b")
	otherLeader, otherFollower := join(t, open(1), "a"), join(t, open(1), "b")
	leader.win()
	otherLeader.win() // later, so that its record looks newer
	follower.mustGet("before any handover", contract.Held)
	otherFollower.mustGet("before any handover", contract.Held)

	requests, vacancies := leader.watch(), follower.watch()
	otherLeader.askToStepDown()
	otherLeader.release()
	await.That(t, "the notification from the other database", func() bool { return len(vacancies) > 0 })
	if len(requests) > 0 && <-requests == contract.NotificationRequest {
		t.Error("the leader got a step-down request from the other database, want none")
	}
	follower.mustGet("after a handover in the other database", contract.Held)

	leader.askToStepDown()
	await.That(t, "the leader's own step-down request", func() bool { return len(requests) > 0 && <-requests == contract.NotificationRequest })
	leader.release()
	follower.mustGet("after the release in its own database", contract.Granted)
}

// candidate calls the store directly. Its lease is long enough to survive any stall of a busy
// machine.
type candidate struct {
	*testing.T
	store contract.Store
	lease contract.Lease
}

func join(t *testing.T, store contract.Store, id string) *candidate {
	who := contract.Candidate{Key: sharedKey, InfoKey: sharedKey + ":info", ID: id, TTL: time.Hour, Retry: time.Hour}
	return &candidate{T: t, store: store, lease: contract.Lease{Candidate: who}}
}

func (c *candidate) bid() contract.Verdict {
	c.Helper()
	c.lease.Claim = rand.Text()
	state, err := c.store.Acquire(c.Context(), contract.Bid{Candidate: c.lease.Candidate, Claim: c.lease.Claim})
	must.Succeed(c, err)
	c.lease.Term = state.Term
	return state.Verdict
}

func (c *candidate) mustGet(when string, want contract.Verdict) {
	c.Helper()
	if got := c.bid(); got != want {
		c.Fatalf("bid of %s %s: got %v, want %v", c.lease.ID, when, got, want)
	}
}

// win first takes a short lease, because the quarantine of a new server lasts for one lease.
func (c *candidate) win() {
	c.Helper()
	c.lease.TTL = 100 * time.Millisecond
	await.That(c, "the first lease", func() bool { return c.bid() == contract.Granted })
	c.release()
	c.lease.TTL = time.Hour
	c.mustGet("after the first lease", contract.Granted)
}

func (c *candidate) release() {
	c.Helper()
	must.Succeed(c, c.store.Release(c.Context(), c.lease, contract.End{}))
}

func (c *candidate) askToStepDown() {
	c.Helper()
	state, err := c.store.Administer(c.Context(), sharedKey, contract.AdminRequest{Kind: contract.RequestStepDown, By: "operator"})
	if err != nil || state.Verdict != contract.Granted {
		c.Fatalf("step-down request: got %v, %v, want granted", state.Verdict, err)
	}
}

// watch returns once Redis has confirmed the subscription.
func (c *candidate) watch() <-chan contract.Notification {
	c.Helper()
	notifications := c.store.Watch(c.Context(), sharedKey, c.lease.ID)
	await.That(c, "the subscription", func() bool { return len(notifications) > 0 })
	<-notifications
	return notifications
}
