package kubernetesstore

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
)

// Elections by hand.

const (
	ttl      = 3 * time.Second
	patience = 30 * time.Second // for what must happen on a busy machine
)

// settled has an election "jobs" in which nobody leads, and an hour for whoever will: a machine may stall.
func settled(t testing.TB) (*memory, contract.Candidate) {
	t.Helper()
	api := newMemory(t)
	store := New(api)
	release(t, store, win(t, store, contract.Candidate{Key: "jobs", ID: "settler", TTL: 100 * time.Millisecond}))
	return api, contract.Candidate{Key: "jobs", ID: "a", TTL: time.Hour}
}

// win bids until the lease is granted.
func win(t testing.TB, store *Store, who contract.Candidate) (lease contract.Lease) {
	t.Helper()
	await.That(t, "a grant", func() bool {
		state, err := store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: who.ID})
		must.Succeed(t, err)
		lease = contract.Lease{Candidate: who, Claim: who.ID, Term: state.Term, Since: state.Now}
		return state.Verdict == contract.Granted
	})
	return lease
}

// answers expects a bid to be answered so.
func answers(t testing.TB, store *Store, who contract.Candidate, want contract.Verdict) {
	t.Helper()
	if state, err := store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: who.ID}); err != nil || state.Verdict != want {
		t.Errorf("the bid of %s for %s is answered %v, %v, want %v", who.ID, who.Key, state.Verdict, err, want)
	}
}

func renews(t testing.TB, store *Store, lease contract.Lease) {
	t.Helper()
	if state, err := store.Renew(t.Context(), lease); err != nil || state.Verdict != contract.Granted {
		t.Errorf("a renewal is answered %v, %v", state.Verdict, err)
	}
}

func release(t testing.TB, store *Store, lease contract.Lease) {
	t.Helper()
	must.Succeed(t, store.Release(t.Context(), lease, contract.End{}))
}
