package sqltest

import (
	"context"
	"crypto/rand"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/register"
)

// A MemberList is a Register that adds a candidate to the election's member list both when the
// candidate starts a watch and when it bids.
type MemberList interface {
	register.Register
	register.Watcher
	register.Inspector
}

// ListsWhatTheBidSays checks that a follower is listed with the priority and for the duration that
// its bid states, whether its watch starts before, after or during the bid.
func ListsWhatTheBidSays(t *testing.T, r MemberList) {
	for name, inOrder := range map[string]func(watch, bid func()){
		"the watch first": func(watch, bid func()) { watch(); bid() },
		"the bid first":   func(watch, bid func()) { bid(); watch() },
		"both at once": func(watch, bid func()) {
			var both sync.WaitGroup
			both.Go(watch)
			both.Go(bid)
			both.Wait()
		},
	} {
		t.Run(name, func(t *testing.T) {
			var wrong int
			// Repeat a run that failed while the machine stalled, because a write to the member
			// list times out after a second.
			servertest.RepeatIfStalled(3, func() bool {
				wrong = countWrongMembers(t, r, inOrder)
				return wrong == 0
			})
			if wrong > 0 {
				t.Errorf("%d of %d followers lack the priority or the lifetime of their bid, want none", wrong, followers)
			}
		})
	}
}

const followers = 120

// countWrongMembers starts one follower in each of many elections at the same time.
func countWrongMembers(t *testing.T, r MemberList, inOrder func(watch, bid func())) (wrong int) {
	ctx, stop := context.WithTimeout(t.Context(), await.Timeout)
	defer stop()
	follower := register.Requester{ID: "follower", Priority: -5, For: 14 * time.Second} // as with the default durations
	listedUntil := time.Now().Add(follower.For)
	keys := make([]string, followers)
	var starts sync.WaitGroup
	for i := range keys {
		keys[i] = rand.Text()
		watch := func() {
			starting, started := context.WithCancel(ctx)
			r.Watch(ctx, keys[i], follower.ID, func(register.Entry) { started() })
			<-starting.Done()
		}
		bid := func() {
			if _, err := r.Load(ctx, keys[i], follower); err != nil {
				t.Errorf("Load: %v", err)
			}
		}
		starts.Go(func() { inOrder(watch, bid) })
	}
	starts.Wait()

	for _, key := range keys {
		members, _, err := r.MembersAndHistory(ctx, key, 1)
		must.Succeed(t, err)
		if len(members) != 1 || members[0].Priority != follower.Priority || members[0].Until.Before(listedUntil) {
			wrong++
		}
	}
	return wrong
}
