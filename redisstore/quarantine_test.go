package redisstore_test

import (
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// An operator's deletion of the record leaves the lease without its TTL. A rival
// with shorter leases must not cut it to its own.
func TestF24RivalWithShorterLeasesCutsNoLongerOne(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"{jobs}:record", "{jobs}:record jobs", "{jobs}:copy", "jobs", "{jobs}:record {jobs}:copy"} {
		inBubble(t, func(t *trial) {
			leader := t.candidate("leader", long).win()
			t.admin.Del(t.Context(), strings.Fields(lost)...)
			rival := t.candidate("rival", short)
			rival.refused("after the deletion")
			rival.leaseOf("late", answer{}).release()
			for _, seen := range []int64{0, leader.held.Term} {
				if a := rival.thatHasSeen(seen, short).refused("after the deletion"); a.Remaining < long-time.Second {
					t.Errorf("without %s, the rival need only wait for %v", lost, a.Remaining)
				}
			}
			leader.renew("after the deletion")
			leader.stands("after the renewal")
		})
	}
}

// A pause is no record of anybody's lease.
func TestFirstElectionOnAHealthyServerDoesNotWait(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		for _, key := range []string{"jobs", "paused"} {
			t := t.on(key)
			if key == "paused" {
				t.steer(contract.Order{Kind: contract.OrderPause, For: time.Second})
				time.Sleep(2 * time.Second)
			}
			if a := t.candidate("first", short).acquire(newClaim()); a.Verdict != contract.Granted {
				t.Errorf("%s: the first bid is answered %v", key, a.Verdict)
			}
		}
	})
}

// Some managed services refuse INFO to all scripts. Then nobody can tell a new election from a lost one.
func TestWithoutInfoEachNewElectionWaits(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		t.fake.RefuseInfo(true)
		t.candidate("first", long).quarantined("without INFO")
		leader := t.candidate("leader", long).win()
		if told := leader.renew("without INFO").Warning; told == "" || told != leader.confirmed.Warning {
			t.Errorf("the leader is warned of %q", told)
		}

		for _, refused := range []bool{true, false} {
			t.fake.RefuseInfo(refused) // a server that could not be asked who it was is not another one when it can be
			leader.renew("with or without INFO")
			leader.stands("with or without INFO")
			t.do("FLUSHALL")
			t.steer(contract.Order{Kind: contract.OrderPause, For: time.Nanosecond}) // so there is a record, which says nothing of leaders (F11)
			t.candidate("stranger", long).quarantined("after FLUSHALL")
			leader.renew("after FLUSHALL")
		}
	})
}

// quarantined expects a bid to be refused for a whole lease.
func (c *candidate) quarantined(when string) {
	c.Helper()
	if a := c.refused(when); a.Verdict != contract.Quarantined || a.Remaining < c.who.TTL-time.Second || a.Remaining > c.who.TTL {
		c.Fatalf("%s: %v for %v, want quarantined for %v", when, a.Verdict, a.Remaining, c.who.TTL)
	}
}
