package redisstore

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// In a rolling update with fixed IDs, the old follower stops after the new one has started. The new
// one does not poll during this test, so only a notification can make it the leader.
func TestFollowerIsNotifiedAfterAnotherWithItsIDHasLeft(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	start := func(id string, retry time.Duration) *leaderelection.Election {
		config := &leaderelection.Config{RedisKeyName: "rollout", InstanceID: id, RetryInterval: retry}
		election, err := leaderelection.New(New(server.Client(t)), config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(t, err)
		go func() { _ = election.Start(context.Background()) }()
		t.Cleanup(func() { _ = election.Stop() })
		return election
	}
	leader := start("a", 0)
	await.That(t, "a leader", leader.IsLeader)
	old, next := start("b", time.Hour), start("b", time.Hour)
	client := server.Client(t)
	channel := redisregister.NamesOf("rollout").Channel("b")
	await.That(t, "both subscriptions", func() bool { return client.PubSubNumSub(t.Context(), channel).Val()[channel] == 2 })
	time.Sleep(time.Second) // a new subscription causes a bid, which would list the follower again

	must.Succeed(t, old.Stop())
	must.Succeed(t, leader.Stop())
	await.That(t, "the new follower's term", next.IsLeader)
}
