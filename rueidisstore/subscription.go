package rueidisstore

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/rueidis"
)

// Bounds of the backoff between a subscription's connection attempts.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
)

// subscription implements [redisregister.Subscription]. It remembers its channels, because rueidis
// does not resubscribe after reconnecting.
type subscription struct {
	client  rueidis.Client
	deliver func(redisregister.Message)
	ctx     context.Context // canceled by Close
	stop    context.CancelFunc

	mu         sync.Mutex
	channels   map[string]struct{}
	connection rueidis.DedicatedClient // nil while disconnected
}

// Subscribe implements [redisregister.Server]. The subscription uses a dedicated connection,
// because on a shared connection a burst of messages would delay renewals.
func (s *server) Subscribe(deliver func(redisregister.Message)) redisregister.Subscription {
	ctx, stop := context.WithCancel(context.Background())
	sub := &subscription{client: s.client, deliver: deliver, ctx: ctx, stop: stop, channels: make(map[string]struct{})}
	go sub.run()
	return sub
}

func (s *subscription) Close() { s.stop() }

func (s *subscription) Subscribe(channels ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, channel := range channels {
		s.channels[channel] = struct{}{}
	}
	if s.connection != nil {
		s.do(s.connection.B().Subscribe().Channel(channels...).Build())
	}
}

func (s *subscription) Unsubscribe(channels ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, channel := range channels {
		delete(s.channels, channel)
	}
	if s.connection != nil {
		s.do(s.connection.B().Unsubscribe().Channel(channels...).Build())
	}
}

// do sends a command on the current connection. If the command fails, do closes the connection so
// that run retries with a new one. The caller must hold s.mu.
func (s *subscription) do(command rueidis.Completed) {
	if s.connection.Do(s.ctx, command).Error() != nil {
		s.connection.Close()
	}
}

// setConnection makes connection the current one and subscribes it to all channels. A nil
// connection marks the subscription as disconnected.
func (s *subscription) setConnection(connection rueidis.DedicatedClient) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connection = connection
	if connection != nil && len(s.channels) > 0 {
		s.do(connection.B().Subscribe().Channel(slices.Collect(maps.Keys(s.channels))...).Build())
	}
}

// run keeps the subscription connected until Close is called. It reconnects with exponential
// backoff and jitter.
func (s *subscription) run() {
	backoff := minBackoff
	for s.ctx.Err() == nil {
		start := time.Now()
		s.connect()
		if time.Since(start) > maxBackoff {
			backoff = minBackoff
		}
		select {
		case <-time.After(backoff/2 + rand.N(backoff/2)):
		case <-s.ctx.Done():
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// connect opens a connection and delivers its messages until the connection breaks or the
// subscription is closed.
func (s *subscription) connect() {
	connection, _ := s.client.Dedicate()
	defer connection.Close() // do not return it to the pool: with RESP2 it would stay subscribed
	broken := connection.SetPubSubHooks(rueidis.PubSubHooks{
		OnMessage: func(m rueidis.PubSubMessage) {
			s.deliver(redisregister.Message{Channel: m.Channel, Payload: m.Message})
		},
		OnSubscription: func(m rueidis.PubSubSubscription) {
			if m.Kind == "subscribe" {
				s.deliver(redisregister.Message{Channel: m.Channel, Subscribed: true})
			}
		},
	})
	s.setConnection(connection)
	defer s.setConnection(nil)
	select {
	case <-broken: //nolint:errcheck // run reconnects regardless of the cause
	case <-s.ctx.Done():
	}
}
