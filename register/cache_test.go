package register

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// A reply and a notification about the same write can arrive together, and the later one can get
// the mutex first. If that gave the other a negative age, the next bid would take the difference
// for a quarantine and extend it to a full TTL.
func TestAgeIsNotNegativeIfAnotherObserverWasFaster(t *testing.T) {
	s, entry := New(nil), Entry{Record: Record{Term: 1, Stamp: 1}, Age: -1, Memory: Forever}
	observed := make(chan Entry)
	s.mu.Lock()
	go func() { observed <- s.observe("jobs", entry, time.Now()) }()
	time.Sleep(20 * time.Millisecond) // until it waits for the mutex
	s.cache["jobs"] = &cacheEntry{Entry: entry, seen: time.Now(), stamped: time.Now()}
	s.mu.Unlock()

	got := <-observed
	change, verdict, err := acquireRule(contract.Bid{Candidate: contract.Candidate{ID: "a", TTL: time.Minute}, Claim: "claim"}, "")(got)
	if err != nil || verdict != contract.Granted {
		t.Errorf("at age %v, Acquire = %v, %+v, %v; want a grant", got.Age, verdict, change, err)
	}
}
