package redisstore

import (
	"context"
	"errors"
	"os"
	"time"

	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/go-redis/v9"
)

// subscription implements [redisregister.Subscription] with a go-redis PubSub. The PubSub remembers
// its channels and resubscribes after reconnecting, so its errors need no handling here.
type subscription struct {
	*redis.PubSub
	idleTimeout time.Duration // how long the connection can be idle before it is pinged
}

// Subscribe implements [redisregister.Server]. The connection is pinged only after 30s without a
// message. Checking it with every heartbeat is unnecessary, because followers still poll every
// RetryInterval while a dead connection goes undetected.
func (s *server) Subscribe(deliver func(redisregister.Message)) redisregister.Subscription {
	return subscribe(s.client, 30*time.Second, deliver)
}

func subscribe(client redis.UniversalClient, idleTimeout time.Duration, deliver func(redisregister.Message)) subscription {
	sub := subscription{client.Subscribe(context.Background()), idleTimeout} // does not connect yet
	go func() {
		for {
			message, err := sub.receive()
			if errors.Is(err, redis.ErrClosed) {
				return
			}
			if err != nil {
				time.Sleep(100 * time.Millisecond) // the next receive reconnects
			}
			if m, ok := convertMessage(message); ok {
				deliver(m)
			}
		}
	}()
	return sub
}

// pingTimeout is how long to wait for the reply to a ping.
const pingTimeout = 3 * time.Second

// connectContext returns a context that bounds a command that may have to connect first. With
// Sentinel, go-redis sets no timeout itself and spends two minutes trying to reach a host that has
// disappeared.
func connectContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 2*pingTimeout)
}

// receive returns the next message, and pings the server when the connection is idle. The Go
// channels that go-redis provides also send pings, but they do not wait for the reply, so they take
// about 15 minutes to notice that a host has disappeared.
func (s subscription) receive() (any, error) {
	ctx, cancel := context.WithCancel(context.Background())
	// Bound only the time to connect. A context deadline would also bound the wait for a message.
	limit := time.AfterFunc(2*pingTimeout, cancel)
	message, err := s.ReceiveTimeout(ctx, s.idleTimeout)
	limit.Stop()
	cancel()
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return message, err
	}
	ctx, cancel = context.WithTimeout(context.Background(), pingTimeout)
	defer cancel()
	if err := s.Ping(ctx); err != nil {
		return nil, err
	}
	// go-redis drops the connection only if the timeout comes from ctx, so pass no other timeout.
	return s.ReceiveTimeout(ctx, 0)
}

func (s subscription) Subscribe(channels ...string) {
	ctx, cancel := connectContext()
	defer cancel()
	_ = s.PubSub.Subscribe(ctx, channels...)
}

func (s subscription) Unsubscribe(channels ...string) {
	ctx, cancel := connectContext()
	defer cancel()
	_ = s.PubSub.Unsubscribe(ctx, channels...)
}

func (s subscription) Close() { _ = s.PubSub.Close() }

func convertMessage(message any) (redisregister.Message, bool) {
	switch m := message.(type) {
	case *redis.Subscription:
		return redisregister.Message{Channel: m.Channel, Subscribed: true}, m.Kind == "subscribe"
	case *redis.Message:
		return redisregister.Message{Channel: m.Channel, Payload: m.Payload}, true
	default:
		return redisregister.Message{}, false
	}
}
