package redisstore

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The server's host has disappeared: nothing arrives any more, not even a connection reset.
func TestF21SubscriptionDropsVanishedServer(t *testing.T) {
	t.Parallel()
	redisServer := redistest.Start(t)
	proxy := servertest.NewProxy(t, redisServer.Addr())
	client := redis.NewClient(&redis.Options{Addr: proxy.Addr()})
	t.Cleanup(func() { _ = client.Close() })
	messages := make(chan redisregister.Message, 8)
	sub := subscribe(client, time.Second, func(m redisregister.Message) { messages <- m })
	t.Cleanup(sub.Close)
	sub.Subscribe("a")
	await.That(t, "the confirmation", func() bool { return len(messages) > 0 })
	proxy.BlackHole()
	select {
	case <-sub.Broken():
	case <-time.After(await.Timeout):
		t.Errorf("the subscription is still open %v after the server vanished, want it broken", await.Timeout)
	}
}
