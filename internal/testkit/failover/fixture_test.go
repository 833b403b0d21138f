//go:build linux || darwin

package failover

import (
	"crypto/rand"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/redisstore"
)

const key = leaderelection.DefaultRedisKeyName

// fixture is one failover test: a Redis deployment, three candidates and their history.
type fixture struct {
	servers
	t          *testing.T
	kind       kind
	settings   leaderelection.Config
	history    checker.History
	candidates []*candidate
	first      checker.Tenure // the leader's tenure at the time of the fault
	fault      time.Duration
	tookOver   time.Duration // when another server became the primary
}

// newFixture starts the servers and candidates. It returns once the first candidate, which may be
// isolated later, is the leader and the others follow it.
func newFixture(t *testing.T, k kind) *fixture {
	s := &fixture{servers: k.start(t, k), t: t, kind: k, settings: k.settings()}
	s.settle()
	if k.stale {
		s.stopReplication()
	}
	s.join("a", s.leaderClient(t))
	await.That(s.t, "a to lead", s.candidates[0].election.IsLeader)
	for _, name := range []string{"b", "c"} {
		s.join(name, s.client(t))
	}
	await.That(s.t, "b and c to follow", func() bool {
		return s.candidates[1].followed.Load() && s.candidates[2].followed.Load()
	})
	before := s.candidates[0].renewed.Load()
	await.That(s.t, "a renewal", func() bool { return s.candidates[0].renewed.Load() > before })
	s.first, _ = s.history.Latest()
	return s
}

// settle acquires and releases a short lease, in order to wait out the quarantine of a new server.
func (fx *fixture) settle() {
	store := redisstore.New(fx.client(fx.t))
	settler := contract.Candidate{Key: key, InfoKey: "info", ID: "settler", TTL: 100 * time.Millisecond}
	await.That(fx.t, "a lease to be granted and released", func() bool { // replicas may lag for a moment
		bid := contract.Bid{Claim: rand.Text(), Candidate: settler}
		state, err := store.Acquire(fx.t.Context(), bid)
		return err == nil && state.Verdict == contract.Granted &&
			store.Release(fx.t.Context(), contract.Lease{Candidate: settler, Claim: bid.Claim, Term: state.Term}, contract.End{}) == nil
	})
}

// awaitNewPrimary waits until another server is the primary.
func (fx *fixture) awaitNewPrimary() {
	if fx.kind.defaults {
		time.Sleep(fx.detection - time.Second) // would use up most of the next wait's timeout
	}
	fx.awaitAnother()
	fx.tookOver = checker.Now()
}

// expectTermContinues checks that the leader keeps renewing in the same term. If Redis took too
// long to fail over, it waits for a new term instead.
func (fx *fixture) expectTermContinues() {
	leader := fx.candidates[0]
	before := leader.renewed.Load()
	await.That(fx.t, "two renewals or the lease's expiry", func() bool { return leader.renewed.Load() > before+1 || leader.expired.Load() })
	if !leader.expired.Load() {
		return
	}
	if took := fx.tookOver - fx.fault; took < fx.settings.LockTTL/2 {
		fx.t.Errorf("the leader's lease expired although Redis failed over within %v, want the term to continue", took)
	}
	fx.awaitSuccessor()
}

func (fx *fixture) awaitSuccessor() {
	await.That(fx.t, "another term", func() bool {
		latest, _ := fx.history.Latest()
		return latest.First > fx.first.First
	})
}

// hasSuccessor reports whether one of the initial followers is the leader.
func (fx *fixture) hasSuccessor() bool {
	return fx.candidates[1].election.IsLeader() || fx.candidates[2].election.IsLeader()
}

// awaitSingleLeader waits until the isolated leader has stepped down.
func (fx *fixture) awaitSingleLeader() {
	await.That(fx.t, "the isolated leader to step down", func() bool { return !fx.candidates[0].election.IsLeader() })
	if !fx.hasSuccessor() {
		fx.t.Error("no leader after the isolated leader stepped down, want b or c")
	}
}

// verify fails the test on any safety violation, except for an overlap that this kind of failover
// is expected to have, and records the timings.
func (fx *fixture) verify(f *measurements) {
	for _, violation := range checker.Judge(&fx.history) {
		fx.t.Errorf("guarantee violated: %v", violation)
	}
	if fx.t.Failed() {
		return
	}
	f.add(fx.kind, untilNewPrimary, fx.tookOver-fx.fault)
	tenures := fx.history.Tenures(checker.Lead)
	if len(tenures) == 1 {
		f.add(fx.kind, betweenRenewals, time.Duration(fx.candidates[0].longestGap.Load()))
		return
	}
	f.add(fx.kind, withTwoLeaders, max(0, tenures[0].Last-tenures[1].First))
	f.add(fx.kind, withoutLeader, max(0, tenures[1].First-tenures[0].Last))
}
