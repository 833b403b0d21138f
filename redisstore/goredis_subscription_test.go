package redisstore

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The server's host has disappeared: nothing arrives any more, not even a connection reset.
func TestF21SubscriptionDropsVanishedServer(t *testing.T) {
	t.Parallel()
	redisServer := redistest.Start(t)
	proxy := servertest.NewProxy(t, redisServer.Addr())
	var addr atomic.Pointer[string]
	setAddr := func(now string) { addr.Store(&now) }
	setAddr(proxy.Addr())
	client := redis.NewClient(&redis.Options{Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, *addr.Load())
	}})
	t.Cleanup(func() { _ = client.Close() })
	messages := make(chan redisregister.Message, 8)
	sub := subscribe(client, time.Second, func(m redisregister.Message) { messages <- m })
	t.Cleanup(sub.Close)
	subscribed := func(when string) {
		t.Helper()
		select {
		case m := <-messages:
			if !m.Subscribed || m.Channel != "a" {
				t.Errorf("%s: got %+v, want a subscription confirmation for channel a", when, m)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s: got no subscription confirmation within a minute", when)
		}
	}
	sub.Subscribe("a")
	subscribed("at first")
	proxy.BlackHole()
	setAddr(redisServer.Addr())
	subscribed("after the server has vanished")
}
