package redisstore_test

import (
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// leaseKeys are those of which one is enough to know of a lease.
var leaseKeys = []string{"jobs", "{jobs}:record", "{jobs}:copy"}

// tampers are what an operator may do to the expiry of a key.
var tampers = map[string]func(t *trial, key string){
	"PERSIST":            func(t *trial, key string) { t.do("PERSIST", key) },
	"PEXPIRE of an hour": func(t *trial, key string) { t.do("PEXPIRE", key, time.Hour.Milliseconds()) },
}

// The leader dies, and one of its keys lives too long. Somebody bids while the lease stands, or
// nobody does.
func TestF39NoLeaseLastsLongerThanItsTTL(t *testing.T) {
	t.Parallel()
	for name, tamper := range tampers {
		for _, key := range leaseKeys {
			for _, asked := range []bool{true, false} {
				if !asked && name == "PEXPIRE of an hour" && key == "jobs" {
					continue // taken for another program's lock, until it expires
				}
				inBubble(t, func(t *trial) {
					leader, follower := t.candidate("leader", long).win(), t.candidate("follower", long)
					tamper(t, key)
					if asked {
						if a := follower.refused("while the lease stands"); a.Remaining < 0 || a.Remaining > long {
							t.Errorf("%s of %s: %v of %v remaining", name, key, a.Remaining, long)
						}
					}
					leader.end()
					if a := follower.acquire(newClaim()); a.Verdict != contract.Granted {
						t.Errorf("%s of %s: after the lease's end, a bid is answered %v, %v remaining", name, key, a.Verdict, a.Remaining)
					}
				})
			}
		}
	}
}

// The leader dies as the clock goes back. The next one leads within a lease, in a higher term. That
// holds if each bid is a newcomer's, as with jobs that wait for less than a lease.
func TestF39ServersClockGoesBackAnHour(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		leader := t.candidate("leader", long).win()
		t.fake.SetClockBack(time.Hour)
		t.candidate("follower", long).refused("after the clock went back")
		if left := t.admin.PTTL(t.Context(), "jobs").Val(); left > long {
			t.Errorf("older programs would wait for %v", left)
		}
		for began := time.Now(); ; time.Sleep(long / 10) {
			claim, newcomer := newClaim(), t.candidate("newcomer", long)
			if a := newcomer.acquire(claim); a.Verdict == contract.Granted {
				newcomer.leaseOf(claim, a).succeeds(leader)
				break
			}
			if took := time.Since(began); took > 2*long {
				t.Fatalf("nobody is elected within %v, after a lease of %v", took, long)
			}
		}
	})
}

// Elections with made-up names must not fill a Redis. If somebody changes an expiry, the next renewal mends it (F39).
func TestEverythingExpires(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		l := t.candidate("leader", long).win()
		check := func(when string) {
			t.Helper()
			keys := t.admin.Keys(t.Context(), "*").Val()
			if len(keys) < 3 {
				t.Errorf("%s: only %q", when, keys)
			}
			for _, key := range keys {
				if left := t.admin.PTTL(t.Context(), key).Val(); left <= 0 || key == "jobs" && left > long {
					t.Errorf("%s: %q expires in %v", when, key, left)
				}
			}
		}
		check("after a grant")
		for name, tamper := range tampers {
			for _, key := range leaseKeys {
				tamper(t, key)
			}
			l.renew("after " + name)
			check("after " + name + " and a renewal")
		}
		t.do("FLUSHALL")
		l.renew("after FLUSHALL")
		check("after a restoration")
		t.do("FLUSHALL")
		t.candidate("rival", long).refused("after FLUSHALL")
		l.renew("after FLUSHALL")
		l.release()
		check("after a release")
		t.do("FLUSHALL")
		l.release()
		if keys := t.admin.Keys(t.Context(), "*").Val(); len(keys) != 0 {
			t.Errorf("a late release has left %q", keys)
		}

		// What stays of a forgotten election tells the next leader the last term.
		t.candidate("another", long).win().release()
		t.steer(contract.Order{Kind: contract.OrderForget})
		left := t.admin.PTTL(t.Context(), "{jobs}:copy").Val()
		if keys := t.admin.Keys(t.Context(), "*").Val(); !slices.Equal(keys, []string{"{jobs}:copy"}) || left <= 0 || left > 7*24*time.Hour {
			t.Errorf("forgotten, it leaves %q, for %v", keys, left)
		}
	})
}

// A pause is kept for as long as anybody wants to be elected, though Redis forgets after a week
// what nobody uses.
func TestPauseOutlastsTheRecordsWeek(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		t.steer(contract.Order{Kind: contract.OrderPause})
		for range 3 {
			time.Sleep(6 * 24 * time.Hour)
			if a := t.candidate("other", long).acquire(newClaim()); a.Verdict != contract.Paused {
				t.Errorf("a bid in a pause is answered %v", a.Verdict)
			}
		}
	})
}

// steer has an operator's order accepted.
func (t *trial) steer(order contract.Order) {
	t.Helper()
	order.By = "alice"
	if state, err := t.store.Steer(t.Context(), t.key, order); err != nil || state.Verdict != contract.Granted {
		t.Fatalf("%v: %v, %v", order.Kind, state.Verdict, err)
	}
}
