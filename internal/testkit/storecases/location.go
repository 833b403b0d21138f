package storecases

import (
	"crypto/rand"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// SameLocation makes one store lead an election and the other follow. It checks that both report
// the same location (the server and database that store the election), and returns that location.
func SameLocation(t *testing.T, leader, follower contract.Store, key string) contract.Location {
	t.Helper()
	bid := contract.Bid{Candidate: contract.Candidate{Key: key, ID: "a", TTL: time.Second}}
	var granted, renewed contract.State
	await.That(t, "a lease that is renewed", func() bool {
		var err error
		bid.Claim = rand.Text()
		granted, err = leader.Acquire(t.Context(), bid)
		if err != nil || granted.Verdict != contract.Granted {
			return false
		}
		renewed, err = leader.Renew(t.Context(), contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim, Term: granted.Term})
		return err == nil && renewed.Verdict == contract.Granted
	})
	bid.ID, bid.Claim = "b", rand.Text()
	other, err := follower.Acquire(t.Context(), bid)
	must.Succeed(t, err)
	if at := granted.Location; at.Server == "" || renewed.Location != at || other.Location != at {
		t.Errorf("locations: grant %+v, renewal %+v, follower's bid %+v; want the same nonempty location", at, renewed.Location, other.Location)
	}
	return granted.Location
}
