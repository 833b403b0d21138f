//go:build linux || darwin

package failover

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/redisstore"
)

const key = leaderelection.DefaultRedisKeyName

// scene is one failover: a Redis, three candidates, and what became of them.
type scene struct {
	servers
	t          *testing.T
	kind       kind
	settings   leaderelection.Config
	history    checker.History
	candidates []*candidate
	first      checker.Reign // the leader's at the time of the fault
	fault      time.Duration
	tookOver   time.Duration // when another server was the primary
}

// newScene returns when the first candidate, which may be isolated later, leads and the others follow.
func newScene(t *testing.T, k kind) *scene {
	s := &scene{servers: k.start(t, k), t: t, kind: k, settings: k.settings()}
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

// settle has somebody else lead before, for a moment: nobody does until a new server has waited out
// the leases that it may have forgotten.
func (s *scene) settle() {
	store := redisstore.New(s.client(s.t))
	settler := contract.Candidate{Key: key, InfoKey: "info", ID: "settler", TTL: 100 * time.Millisecond}
	await.That(s.t, "a lease to be granted and released", func() bool { // replicas may lag for a moment
		bid := contract.Bid{Claim: rand.Text(), Candidate: settler}
		state, err := store.Acquire(s.t.Context(), bid)
		return err == nil && state.Verdict == contract.Granted &&
			store.Release(s.t.Context(), contract.Lease{Candidate: settler, Claim: bid.Claim, Term: state.Term}, contract.End{}) == nil
	})
}

// isTakenOver waits until another server is the primary.
func (s *scene) isTakenOver() {
	s.awaitAnother()
	s.tookOver = checker.Now()
}

// goesOn expects the leader to renew, in the term that it was in. Where Redis itself took longer
// than a lease can bear, somebody has to lead again.
func (s *scene) goesOn() {
	leader := s.candidates[0]
	before := leader.renewed.Load()
	await.That(s.t, "two renewals, or the lease's end", func() bool { return leader.renewed.Load() > before+1 || leader.expired.Load() })
	if !leader.expired.Load() {
		return
	}
	if took := s.tookOver - s.fault; took < s.settings.LockTTL/2 {
		s.t.Errorf("the leader's term did not go on, though Redis failed over within %v", took)
	}
	s.awaitSuccessor()
}

func (s *scene) awaitSuccessor() {
	await.That(s.t, "another term", func() bool {
		latest, _ := s.history.Latest()
		return latest.First > s.first.First
	})
}

// oneIsLeft waits until the isolated leader does not lead any more.
func (s *scene) oneIsLeft() {
	await.That(s.t, "one leader to be left", func() bool { return !s.candidates[0].election.IsLeader() })
	if !s.candidates[1].election.IsLeader() && !s.candidates[2].election.IsLeader() {
		s.t.Error("and then nobody led")
	}
}

// judge fails the test for two leaders, where those are not what is measured.
func (s *scene) judge(f *figures) {
	overlap := time.Duration(0)
	for _, violation := range checker.Judge(&s.history) {
		if violation.Rule == checker.OneLeader && s.kind.overlaps {
			overlap = max(overlap, violation.For)
			continue
		}
		s.t.Errorf("guarantee violated: %v", violation)
	}
	if s.t.Failed() {
		return
	}
	f.add(s.kind, "another primary after", s.tookOver-s.fault)
	reigns := s.history.Reigns(checker.Lead)
	if len(reigns) == 1 {
		f.add(s.kind, "the leader kept its term, with two renewals at most apart by", time.Duration(s.candidates[0].silence.Load()))
		return
	}
	f.add(s.kind, "two led for", overlap)
	f.add(s.kind, "nobody led for", max(0, reigns[1].First-reigns[0].Last))
}

// figures are how long things took in all failovers. docs/stores/redis.md has some of them.
type figures struct {
	mu  sync.Mutex
	all map[string][]time.Duration // by the kind, and what it was
}

func (f *figures) add(k kind, what string, took time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	name := k.name + ": " + what
	f.all[name] = append(f.all[name], took)
}

// String has the median and the highest of each.
func (f *figures) String() string {
	lines := make([]string, 0, len(f.all))
	for name, took := range f.all {
		slices.Sort(took)
		exact := func(i int) time.Duration { return took[i].Round(10 * time.Millisecond) }
		lines = append(lines, fmt.Sprintf("%s %v (median of %d), at most %v", name, exact(len(took)/2), len(took), exact(len(took)-1)))
	}
	slices.Sort(lines)
	return "\n" + strings.Join(lines, "\n")
}
