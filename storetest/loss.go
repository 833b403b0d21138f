package storetest

import (
	"testing"

	"example.com/leaderelection/contract"
)

// SurvivesLoss tests that a store handles data loss safely: after the database loses a lease that
// is still in use, no other candidate is granted the lease, and the leader can continue. The open
// function is the same as for [Run].
//
// The lose function must make the database lose its data for the election key, as if an operator
// had deleted the data or the server had restarted empty. It must not return until the database is
// available again.
func SurvivesLoss(t *testing.T, open func(t *testing.T) contract.Store, lose func(t *testing.T, key string)) {
	t.Helper()
	t.Run("SurvivesLoss", func(t *testing.T) {
		survivesLoss(&storeTest{TB: t, open: func() contract.Store { return open(t) }}, func(key string) { lose(t, key) })
	})
}

func survivesLoss(t *storeTest, lose func(key string)) {
	key := t.newElection()
	leader, newcomer := t.candidate(key, "leader", longTTL), t.candidate(key, "newcomer", longTTL)
	leader.win()
	lose(key)
	switch granted, err := newcomer.bid(); {
	case err != nil:
		t.Fatalf("Acquire by a new candidate after the data loss: %v", err)
	case granted:
		t.Fatalf("a new candidate was granted a second lease after the database lost the first: if a record may have been lost, report that in register.Entry.Memory")
	}
	t.expect("Renew of the lease that the database lost", contract.Granted, leader.renew)
}
