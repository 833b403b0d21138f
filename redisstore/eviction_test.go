package redisstore_test

import (
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// bidForJob makes one bid for a job that runs once a day, and returns the bid's claim too.
func (c *candidate) bidForJob(want contract.Verdict) (string, contract.State) {
	c.Helper()
	bid := contract.Bid{Candidate: c.who, Claim: newClaim(), Job: contract.Job{Per: 24 * time.Hour}}
	state, err := c.store.Acquire(c.Context(), bid)
	must.Succeed(c, err)
	if state.Verdict != want {
		c.Fatalf("the bid for the job got %v, want %v", state.Verdict, want)
	}
	return bid.Claim, state
}

func (f *fixture) finishJob() {
	f.Helper()
	runner := f.withoutQuarantine().candidate("runner", time.Minute)
	claim, granted := runner.bidForJob(contract.Granted)
	held := contract.Lease{Candidate: runner.who, Claim: claim, Term: granted.Term, Since: granted.Now}
	end := contract.End{Reason: contract.ReasonFinished, Done: &contract.Outcome{Per: 24 * time.Hour}}
	must.Succeed(f, runner.store.Release(f.Context(), held, end))
}

func (f *fixture) expectExpiry(when string, want bool) {
	f.Helper()
	for _, key := range []string{"{jobs}:record", "{jobs}:copy"} {
		if ttl := f.do("PTTL", key).(int64); ttl == -2 || (ttl > 0) != want {
			f.Errorf("%s: %s has the PTTL %d, want a key with an expiry: %t", when, key, ttl, want)
		}
	}
}

func TestF15FinishedJobSurvivesAFullCache(t *testing.T) {
	for _, policy := range []string{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"} {
		t.Run(policy, func(t *testing.T) {
			onRedis(t, func(t *fixture) {
				t.do("CONFIG", "SET", "maxmemory-policy", policy)
				t.finishJob()

				t.do("CONFIG", "SET", "maxmemory", "1")
				for n := range 100 { // each command evicts keys for as long as there are any
					t.admin.Set(t.Context(), fmt.Sprint("page", n), "cached", time.Hour)
				}
				t.do("CONFIG", "SET", "maxmemory", "0")

				if t.admin.Exists(t.Context(), "{jobs}:history").Val() != 0 {
					t.Fatal("the history is still there, want it evicted")
				}
				t.candidate("later", time.Minute).bidForJob(contract.Done)
			})
		})
	}
}

func TestExistingRecordOfAJobIsProtectedAtItsNextUse(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.finishJob()
		t.candidate("early", time.Minute).bidForJob(contract.Done)
		t.expectExpiry("without evictions", true)

		t.do("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		t.candidate("later", time.Minute).bidForJob(contract.Done)
		t.expectExpiry("after a start that skips the job", false)

		t.candidate("backfill", time.Minute).win().renew("in a backfill")
		t.expectExpiry("during a term, which may end in a crash", false)
	})
}

func TestRecordWithoutARunExpiresInACache(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.do("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		t.withoutQuarantine().expectExpiry("after the term of a service", true)
	})
}

func TestHistoryFollowsTheRetentionOfARecordWithoutAnExpiry(t *testing.T) {
	onRedis(t, func(t *fixture) {
		const year = 365 * 24 * time.Hour
		t.do("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		t.finishJob()
		later := t.candidate("later", time.Minute)
		_, err := later.store.Acquire(t.Context(), contract.Bid{Candidate: later.who, Claim: newClaim(), Job: contract.Job{Per: year}})
		must.Succeed(t, err)
		t.expectExpiry("after a start with a longer period", false)
		if left := t.admin.TTL(t.Context(), "{jobs}:history").Val(); left < 4*year {
			t.Errorf("the history expires in %v, want at least four years", left)
		}
	})
}
