package storecases

import (
	"context"
	"crypto/rand"
	"log/slog"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// EndsWhenClientCloses closes the store's client while an instance is the leader, and then starts
// another election with the closed client. Start must return an error both times, because no retry
// can ever succeed.
func EndsWhenClientCloses(t *testing.T, store contract.Store, closeClient func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	config := leaderelection.NewConfig("closed:" + rand.Text())
	config.LockTTL, config.HeartbeatInterval, config.RetryInterval = time.Second, 300*time.Millisecond, 200*time.Millisecond
	for _, when := range []string{"under a leader", "before Start"} {
		election, err := leaderelection.New(store, config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(t, err)
		returned := make(chan error, 1)
		go func() { returned <- election.Start(ctx) }()
		if when == "under a leader" {
			await.That(t, "a leader", election.IsLeader)
			closeClient()
		}
		if err := <-returned; err == nil {
			_, err := store.Read(t.Context(), contract.Candidate{Key: config.RedisKeyName})
			t.Fatalf("client closed %s: Start kept retrying, want an error; the store says: %v", when, err)
		}
	}
}
