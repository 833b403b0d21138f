package storecases

import (
	"crypto/rand"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// KeepsLeaseThroughClockSteps checks that a follower is refused after step has moved the server's
// clock past the lease's expiry, and that the leader can still renew. Each call of open must return
// a new store on that server.
func KeepsLeaseThroughClockSteps(t *testing.T, open func() contract.Store, step func(time.Duration)) {
	t.Helper()
	leader, follower := open(), open()
	lease := contract.Lease{Candidate: contract.Candidate{Key: "steps", ID: "leader", TTL: time.Second, Retry: time.Second}}
	await.That(t, "the first lease", func() bool {
		lease.Claim = rand.Text()
		state, err := leader.Acquire(t.Context(), contract.Bid{Candidate: lease.Candidate, Claim: lease.Claim})
		lease.Term = state.Term
		return err == nil && state.Verdict == contract.Granted
	})
	rival := lease.Candidate
	rival.ID = "follower"
	lease.TTL = time.Hour // so that no stall of the machine ends the lease

	renew := func() {
		t.Helper()
		if state, err := leader.Renew(t.Context(), lease); err != nil || state.Verdict != contract.Granted {
			t.Fatalf("Renew = %v, %v; want granted", state.Verdict, err)
		}
	}
	refusedAt := func() time.Time {
		t.Helper()
		state, err := follower.Acquire(t.Context(), contract.Bid{Candidate: rival, Claim: rand.Text(), SeenTerm: lease.Term, SeenTTL: lease.TTL})
		must.Succeed(t, err)
		if state.Verdict == contract.Granted {
			t.Fatal("the follower was granted the lease, want it to wait for the leader's")
		}
		return state.Now
	}
	renew()
	// The second step is so large that Redis also expires the key of the record.
	for _, by := range []time.Duration{2 * time.Hour, 30 * 24 * time.Hour} {
		before := refusedAt()
		step(by)
		if moved := refusedAt().Sub(before); moved < by {
			t.Fatalf("the server's clock moved by %v, want %v", moved, by)
		}
		renew()
	}
}
