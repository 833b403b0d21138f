package storecases

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// An Opener returns a store with its own client, and a function that closes the client.
type Opener func() (store contract.Store, exit func())

// StoppedInstancesLeave checks that no instance is on the member list after it has stopped, although
// each closes its client at once, as a process that exits does.
func StoppedInstancesLeave(t *testing.T, open Opener) {
	t.Helper()
	var listed []contract.MemberEntry
	servertest.RepeatIfStalled(3, func() bool {
		listed = listedAfterStops(t, open)
		return len(listed) == 0
	})
	if len(listed) > 0 {
		t.Errorf("got the candidates %+v after all instances have stopped, want none", listed)
	}
}

func listedAfterStops(t *testing.T, open Opener) []contract.MemberEntry {
	key := rand.Text()
	quiet := leaderelection.WithLogger(slog.New(slog.DiscardHandler))
	viewer, exit := open()
	defer exit()
	inspect := func() contract.Inspection {
		found, err := viewer.Inspect(t.Context(), key, 0)
		must.Succeed(t, err)
		return found
	}
	start := func(id string, priority int) (stop func()) {
		store, exit := open()
		config := &leaderelection.Config{RedisKeyName: key, InstanceID: id, LockTTL: 2 * time.Second, HeartbeatInterval: 200 * time.Millisecond}
		election, err := leaderelection.New(
			hooks.Attach(store, hooks.Hooks{TryLeadWaits: true}), config,
			leaderelection.WithPriority(priority), quiet,
		)
		must.Succeed(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			defer exit()
			if id == "lock" {
				_ = election.TryLead(ctx, func(context.Context) error { return nil })
			} else if err := election.Start(ctx); err != nil {
				t.Errorf("Start of %s: %v", id, err)
			}
		})
		t.Cleanup(running.Wait)
		return func() {
			cancel()
			running.Wait()
		}
	}
	stopLeader := start("leader", 0)
	await.That(t, "a leader", func() bool { return inspect().Leader != nil })
	stops := []func(){start("lock", 0), start("plain", 0), start("with a priority", -3), stopLeader}
	await.That(t, "three followers", func() bool { return len(inspect().Members) == 3 })
	for _, stop := range stops {
		stop()
	}
	uncontended, exit := open()
	defer exit()
	config := &leaderelection.Config{RedisKeyName: key, InstanceID: "uncontended lock"}
	election, err := leaderelection.New(hooks.Attach(uncontended, hooks.Hooks{TryLeadWaits: true}), config, quiet)
	must.Succeed(t, err)
	must.Succeed(t, election.TryLead(t.Context(), func(context.Context) error { return nil }))
	return inspect().Members
}
