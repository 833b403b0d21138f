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

func (f *fixture) olderProgramLocks() bool {
	f.Helper()
	return f.do("SET", "jobs", "old-1", "NX", "PX", long.Milliseconds()) == "OK"
}

// expectHeldByOlderProgram expects a bid to be refused because the older program holds the lock.
func (c *candidate) expectHeldByOlderProgram(when string) callResult {
	c.Helper()
	a := c.expectRefused(when)
	if a.Verdict != contract.Held || a.Leader == nil || a.Leader.InstanceID != "old-1" || a.Leader.Term != 0 {
		c.Errorf("%s: got verdict %v and leader %+v, want held by old-1", when, a.Verdict, a.Leader)
	}
	return a
}

func TestF35OlderProgramAndElectionRespectEachOthersLocks(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		newer := t.candidate("newer", short)
		for _, when := range []string{"before the first term", "after the first term"} {
			if !t.olderProgramLocks() {
				t.Errorf("%s: the older program could not take the free lock", when)
			}
			newer.expectHeldByOlderProgram(when)
			if newer.read().Verdict != contract.Held {
				t.Errorf("%s: Read does not report the older program's lock as held", when)
			}
			time.Sleep(long / 2)
			t.do("PEXPIRE", "jobs", long.Milliseconds()) // the older program extends its lock
			extended := time.Now()
			won := newer.win()
			if took := time.Since(extended); took < long {
				t.Errorf("%s: won the lease %v after the older program extended its lock, want at least %v", when, took, long)
			}
			if t.olderProgramLocks() || t.do("GET", "jobs") != "newer" {
				t.Errorf("the lock key holds %v during our term, want newer", t.do("GET", "jobs"))
			}
			won.release()
		}

		// Our lock is deleted and the older program immediately takes it. There are two leaders
		// until our next heartbeat, at which our leader steps down.
		leader := t.candidate("leader", long).win()
		t.do("DEL", "jobs")
		t.olderProgramLocks()
		leader.expectLost("with an older program's lock")
		newer.expectHeldByOlderProgram("with an older program's lock")
		leader.release()
		if got := t.do("GET", "jobs"); got != "old-1" {
			t.Errorf("the lock key holds %v after a late release, want old-1", got)
		}
	})
}

func TestF35OlderProgramsLeaderInfoIsShown(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		began := time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
		t.olderProgramLocks()
		text := func(info leaderelection.LeaderInfo) string {
			text, _ := json.Marshal(info)
			return string(text)
		}
		for announced, host := range map[string]string{
			text(leaderelection.LeaderInfo{InstanceID: "old-1", Hostname: "old-host", StartedAt: began, LastHeartbeat: began}): "old-host",
			text(leaderelection.LeaderInfo{InstanceID: "old-0", Hostname: "older-host", Term: 9}):                              "", // describes a different instance
			"\x00\xff not JSON": "",
		} {
			t.do("SET", "jobs:info", announced)
			read := t.candidate("reader", short).read()
			if read.Leader == nil || read.Leader.InstanceID != "old-1" || read.Leader.Hostname != host || read.Leader.Term != 0 || host != "" && !read.Leader.StartedAt.Equal(began) {
				t.Errorf("with %q in the info key: got leader %+v, want old-1 in term 0 on host %q", announced, read.Leader, host)
			}
		}
	})
}

func TestF35LockWithoutExpiryIsRespected(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		t.do("SET", "jobs", "old-1")
		c := t.candidate("candidate", short)
		for range 3 {
			if a := c.expectHeldByOlderProgram("with a lock without expiry"); a.Remaining >= 0 {
				t.Errorf("got %v remaining for a lock without expiry, want a negative duration", a.Remaining)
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
	inFakeTime(t, func(t *fixture) {
		leader, follower := t.candidate("leader", long).win(), t.candidate("follower", long)
		notifications := follower.joinAndWatch()
		leader.release()
		t.awaitNotification("the release", notifications, contract.NotificationVacant)

		t.olderProgramLocks()
		t.adminRequest(contract.AdminRequest{Kind: contract.RequestPause})
		t.adminRequest(contract.AdminRequest{Kind: contract.RequestResume})
		t.awaitNotification("the resumption", notifications, contract.NotificationVacant)
		follower.expectHeldByOlderProgram("with another program's lock")
	})
}
