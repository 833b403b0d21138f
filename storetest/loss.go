package storetest

import (
	"testing"

	"example.com/leaderelection/contract"
)

// SurvivesLoss tests that nobody is granted a lease beside one that the database has lost, and that its
// leader goes on. open is as for [Run]. lose has the database lose what it keeps of that election, as by an
// operator who deletes it, or by a restart without data. It returns when the database answers again.
func SurvivesLoss(t *testing.T, open func(t *testing.T) contract.Store, lose func(t *testing.T, key string)) {
	t.Helper()
	t.Run("SurvivesLoss", func(t *testing.T) {
		survivesLoss(&trial{TB: t, open: func() contract.Store { return open(t) }}, func(key string) { lose(t, key) })
	})
}

func survivesLoss(t *trial, lose func(key string)) {
	key := t.newElection()
	leader, newcomer := t.candidate(key, "leader", long), t.candidate(key, "newcomer", long)
	leader.win()
	lose(key)
	switch granted, err := newcomer.bid(); {
	case err != nil:
		t.Fatalf("a newcomer's bid after the loss: %v", err)
	case granted:
		t.Fatalf("a newcomer is granted the lease beside one that the database has lost: where a record may be missing, say so by register.Entry.Memory")
	}
	t.expect("the Renew of the lease that was lost", contract.Granted, leader.renew)
}
