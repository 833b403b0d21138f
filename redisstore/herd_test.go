package redisstore_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// joinAndWatch makes a candidate a follower that receives notifications and has made an unsuccessful
// bid.
func (c *candidate) joinAndWatch() <-chan contract.Notification {
	c.Helper()
	notifications := c.store.Watch(c.Context(), c.key, c.who.ID)
	c.awaitNotification("the subscription", notifications, contract.NotificationMissed)
	c.expectRefused("while the lease is held")
	return notifications
}

// A release wakes only the few candidates that were seen most recently. Each candidate learns how
// many there are, so that the others can stagger their bids.
func TestF22ReleaseWakesOnlyAFewCandidates(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		const followers, wantWoken = 40, 5
		leader := t.candidate("leader", long).win()
		watching := make([]<-chan contract.Notification, followers)
		for i := range watching {
			follower := t.candidate(fmt.Sprint("follower-", i), long)
			watching[i] = follower.joinAndWatch()
			if reply := follower.expectRefused("while the lease is held"); reply.Candidates != i+1 {
				t.Errorf("the last bid reported %d candidates, want %d", reply.Candidates, i+1)
			}
			time.Sleep(tolerance) // gives each candidate a distinct last-seen time
		}

		leader.release()
		time.Sleep(time.Second)
		for i, notifications := range watching {
			if woken := len(notifications) > 0; woken != (i >= followers-wantWoken) {
				t.Errorf("follower %d of %d: got woken = %v, want only the last %d woken", i, followers, woken, wantWoken)
			}
		}
	})
}

// A candidate that has stopped since it was last seen does not count as woken, nor does a process
// that shares the InstanceID of the releasing leader.
func TestF22ReleaseWakesLiveCandidates(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		leader := t.candidate("leader", long).win()
		old := time.Now().Add(-time.Hour).UnixMilli()
		for i := range 250 { // none of these must count
			t.do("ZADD", "{jobs}:candidates", old, fmt.Sprintf("%d old-%d", i%4+1, i))
		}
		live := map[string]<-chan contract.Notification{}
		for _, id := range []string{"follower", "leader"} {
			live[id] = t.candidate(id, long).joinAndWatch()
		}
		for i := range 40 {
			dead := t.candidate(fmt.Sprint("dead-", i), long)
			dead.who.Retry = time.Minute // stays in the member list longer than the live ones
			if reply := dead.expectRefused("while the lease is held").Candidates; reply != i+3 {
				t.Errorf("a bid reported %d candidates, want %d", reply, i+3)
			}
		}
		leader.release()
		for id, notifications := range live {
			t.awaitNotification("the release, to "+id, notifications, contract.NotificationVacant)
		}
	})
}

// A user who can only publish messages cannot cause a second leader.
func TestF21ForgedMessageGrantsNoLease(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		leader := t.candidate("leader", long).win()
		follower := t.candidate("follower", long)
		notifications := follower.joinAndWatch()

		head, text, _ := strings.Cut(t.do("GET", "{jobs}:record").(string), "{")
		fields := strings.Fields(head)
		hourAgo := fmt.Sprintf("ever %s/%s// 3600000 %d 0 {%s", fields[0], fields[1], time.Now().Unix(), text)
		if receivers := t.do("PUBLISH", "{jobs}:events:follower", hourAgo); receivers != int64(1) {
			t.Fatalf("the forged message reached %v subscribers, want 1", receivers)
		}
		t.awaitNotification("the message", notifications, contract.NotificationVacant)
		follower.expectRefused("after a forged message")
		leader.renew("after a forged message")
	})
}

// awaitNotification waits for a notification.
func (f *fixture) awaitNotification(what string, notifications <-chan contract.Notification, want contract.Notification) {
	f.Helper()
	for late := time.After(waitTimeout); ; {
		select {
		case notification := <-notifications:
			if notification == want {
				return
			}
		case <-late:
			f.Fatalf("%s: did not get notification %d within %v", what, want, waitTimeout)
		}
	}
}
