package redisstore

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// In a rolling update with fixed IDs, the old follower stops after the new one has started.
func TestFollowerLeadsAfterAnotherWithItsIDHasLeft(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	leader := joinRollout(t, server, "a", 0, 0)
	await.That(t, "a leader", leader.IsLeader)
	old := joinRollout(t, server, "b", 0, time.Hour)
	next := joinRollout(t, server, "b", 0, time.Hour)
	awaitBothFollowers(t, server.Client(t))

	must.Succeed(t, old.Stop())
	must.Succeed(t, leader.Stop())
	await.That(t, "the new follower's term", next.IsLeader)
}

// A release notifies only the listed candidates. These followers wait out a quarantine of an hour and
// do not poll, so only a notification can make the remaining one bid.
func TestFollowerIsListedAgainAfterAnotherWithItsIDHasLeft(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	old := joinRollout(t, server, "b", time.Hour, time.Hour)
	joinRollout(t, server, "b", time.Hour, time.Hour)
	client := server.Client(t)
	awaitBothFollowers(t, client)

	must.Succeed(t, old.Stop())
	members := redisregister.NamesOf("rollout").Candidates
	await.That(t, "the remaining follower's entry", func() bool { return client.ZCard(t.Context(), members).Val() == 1 })
}

func joinRollout(t *testing.T, server *redistest.Server, id string, ttl, retry time.Duration) *leaderelection.Election {
	t.Helper()
	config := &leaderelection.Config{RedisKeyName: "rollout", InstanceID: id, LockTTL: ttl, RetryInterval: retry}
	election, err := leaderelection.New(New(server.Client(t)), config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	go func() { _ = election.Start(context.Background()) }()
	t.Cleanup(func() { _ = election.Stop() })
	return election
}

// awaitBothFollowers waits until two followers with the ID b have subscribed.
func awaitBothFollowers(t *testing.T, client *redis.Client) {
	t.Helper()
	channel := redisregister.NamesOf("rollout").Channel("b")
	await.That(t, "both subscriptions", func() bool { return client.PubSubNumSub(t.Context(), channel).Val()[channel] == 2 })
	time.Sleep(time.Second) // a new subscription causes a bid, which would list the follower again
}
