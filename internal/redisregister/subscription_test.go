package redisregister

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fullServer closes every new connection, as Redis does at maxclients.
type fullServer struct {
	Server
	connections atomic.Int64
}

func (s *fullServer) Subscribe(func(Message)) Subscription {
	s.connections.Add(1)
	broken := make(brokenSubscription)
	close(broken)
	return broken
}

type brokenSubscription chan struct{}

func (brokenSubscription) Subscribe(...string)       {}
func (brokenSubscription) Unsubscribe(...string)     {}
func (brokenSubscription) Close()                    {}
func (s brokenSubscription) Broken() <-chan struct{} { return s }

// New watches don't shorten the backoff, and the end of the last watch ends the attempts.
func TestSubscriptionReconnectsWithBackoff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := new(fullServer)
		w := &watchers{server: server}
		watching, stop := context.WithCancel(t.Context())
		for i := range 600 {
			listen(watching, w, fmt.Sprint("{jobs}:events:", i))
			time.Sleep(100 * time.Millisecond)
		}
		stop()
		time.Sleep(time.Hour)
		if n := server.connections.Load(); n < 60 || n > 130 {
			t.Errorf("got %d connections for a minute of watching, want one or two per second", n)
		}
	})
}
