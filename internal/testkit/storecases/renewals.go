package storecases

import (
	"context"
	"crypto/rand"
	"sync"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// DeliversRenewals checks that a Register without a clock notifies a follower of the leader's
// renewals. The follower uses these notifications to measure the lease's age on its own clock; see
// [register.Change.ResetsLeaseTimer]. Package storetest does not require the notifications, because
// a store that omits them fails over later, but is still safe.
func DeliversRenewals(t *testing.T, r register.Register) {
	t.Helper()
	key := "renewals-" + rand.Text()
	renew := func() (version string) {
		before, err := r.Load(t.Context(), key, register.Requester{ID: "follower", For: await.Timeout})
		must.Succeed(t, err)
		renewal := register.Change{Version: before.Version, Stamped: true, Leads: true}
		renewal.Holder = "leader"
		after, swapped, err := r.Swap(t.Context(), key, renewal)
		if err != nil || !swapped {
			t.Fatalf("Swap = %t, %v; want the renewal stored", swapped, err)
		}
		return after.Version
	}
	// The first write is the grant. It is made before the watch starts, because a store that omits
	// renewals may still report a change of the holder.
	renew()

	var streaming sync.WaitGroup
	defer streaming.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var versions sync.Map
	notify := func(e register.Entry) { versions.Store(e.Version, true) }
	switch r := r.(type) {
	case register.Watcher:
		r.Watch(ctx, key, "follower", notify)
	case register.Streamer:
		started := func() { notify(register.Entry{}) }
		streaming.Go(func() { _ = r.Stream(ctx, key, "follower", started, notify) })
	default:
		t.Fatalf("%T sends no notifications, want a Watcher or a Streamer", r)
	}
	awaitVersion := func(what, version string) {
		await.That(t, what, func() bool {
			_, delivered := versions.Load(version)
			return delivered
		})
	}
	awaitVersion("the start of the watch", "")
	// A watch may deliver the entry that it finds at its start, so one renewal proves nothing.
	awaitVersion("the notification of the first renewal", renew())
	awaitVersion("the notification of the second renewal", renew())
}
