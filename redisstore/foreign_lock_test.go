package redisstore_test

import (
	"encoding/json"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// The older program in these tests uses a common locking scheme: SET NX PX, GET and PEXPIRE on a
// single key, with its LeaderInfo in a second key.

func (t *trial) olderLocks() bool {
	t.Helper()
	return t.do("SET", "jobs", "old-1", "NX", "PX", long.Milliseconds()) == "OK"
}

// heldByOlder expects a bid to be refused because the older program holds the lock.
func (c *candidate) heldByOlder(when string) answer {
	c.Helper()
	a := c.refused(when)
	if a.Verdict != contract.Held || a.Leader == nil || a.Leader.InstanceID != "old-1" || a.Leader.Term != 0 {
		c.Errorf("%s: answered %v, leader %+v; want held by old-1", when, a.Verdict, a.Leader)
	}
	return a
}

func TestF35OlderProgramAndOursHonourEachOthersLocks(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		newer := t.candidate("newer", short)
		for _, when := range []string{"before any election of ours", "after one"} {
			if !t.olderLocks() {
				t.Errorf("%s, the older program is kept out", when)
			}
			newer.heldByOlder(when)
			if newer.read().Verdict != contract.Held {
				t.Errorf("%s: a reader sees nobody lead", when)
			}
			time.Sleep(long / 2)
			t.do("PEXPIRE", "jobs", long.Milliseconds()) // it extends its lock
			extended := time.Now()
			won := newer.win()
			if took := time.Since(extended); took < long {
				t.Errorf("%s: took over %v after a lock of %v was extended", when, took, long)
			}
			if t.olderLocks() || t.do("GET", "jobs") != "newer" {
				t.Errorf("while we lead, the older program sees %v lead", t.do("GET", "jobs"))
			}
			won.release()
		}

		// Our lock is deleted and the older program immediately takes it. There are two leaders
		// until our next heartbeat, at which our leader steps down.
		leader := t.candidate("leader", long).win()
		t.do("DEL", "jobs")
		t.olderLocks()
		leader.lost("with an older program's lock")
		newer.heldByOlder("with an older program's lock")
		leader.release()
		if got := t.do("GET", "jobs"); got != "old-1" {
			t.Errorf("a late release has left %v in the older program's lock", got)
		}
	})
}

func TestF35OlderProgramsLeaderInfoIsShown(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		began := time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
		t.olderLocks()
		text := func(info leaderelection.LeaderInfo) string {
			text, _ := json.Marshal(info)
			return string(text)
		}
		for announced, host := range map[string]string{
			text(leaderelection.LeaderInfo{InstanceID: "old-1", Hostname: "old-host", StartedAt: began, LastHeartbeat: began}): "old-host",
			text(leaderelection.LeaderInfo{InstanceID: "old-0", Hostname: "older-host", Term: 9}):                              "", // somebody else's
			"\x00\xff not JSON": "",
		} {
			t.do("SET", "jobs:info", announced)
			read := t.candidate("reader", short).read()
			if read.Leader == nil || read.Leader.InstanceID != "old-1" || read.Leader.Hostname != host || read.Leader.Term != 0 || host != "" && !read.Leader.StartedAt.Equal(began) {
				t.Errorf("beside %q, the leader is %+v", announced, read.Leader)
			}
		}
	})
}

func TestF35LockWithoutExpiryIsHonoured(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		t.do("SET", "jobs", "old-1")
		c := t.candidate("candidate", short)
		for range 3 {
			if a := c.heldByOlder("with a lock without expiry"); a.Remaining >= 0 {
				t.Errorf("%v remain of a lock without expiry", a.Remaining)
			}
			time.Sleep(time.Hour)
		}
		t.do("DEL", "jobs")
		c.win()
	})
}

// A follower that is notified of a free lease swaps immediately. The notification cannot show that
// another program has taken the lock since.
func TestF35NotifiedFollowerRespectsForeignLock(t *testing.T) {
	inFakeTime(t, func(t *trial) {
		leader, follower := t.candidate("leader", long).win(), t.candidate("follower", long)
		hints := follower.listens()
		leader.release()
		t.hinted("the release", hints, contract.HintVacant)

		t.olderLocks()
		t.steer(contract.Order{Kind: contract.OrderPause})
		t.steer(contract.Order{Kind: contract.OrderResume})
		t.hinted("the resumption", hints, contract.HintVacant)
		follower.heldByOlder("with another program's lock")
	})
}
