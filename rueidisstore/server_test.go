package rueidisstore

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestClosedClientEndsTheElection(t *testing.T) {
	t.Parallel()
	sentinel := func(t *testing.T) rueidis.ClientOption {
		options := redistest.StartSentinels(t, 1).Options()
		return rueidis.ClientOption{InitAddress: options.SentinelAddrs, Sentinel: rueidis.SentinelOption{MasterSet: options.MasterName}}
	}
	for name, test := range map[string]struct {
		start func(*testing.T) rueidis.ClientOption
		acks  int
	}{
		"one server": {start: func(t *testing.T) rueidis.ClientOption {
			return rueidis.ClientOption{InitAddress: []string{redistest.Start(t).Addr()}}
		}},
		"Cluster": {start: func(t *testing.T) rueidis.ClientOption {
			return rueidis.ClientOption{InitAddress: redistest.StartCluster(t, 1, 0).Options().Addrs}
		}},
		"Sentinel, with replica acks": {sentinel, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options := test.start(t)
			options.Dialer.Timeout = await.Timeout
			client := connect(t, options)
			storecases.EndsWhenClientCloses(t, New(withoutTimeouts{client}, WithReplicaAcks(test.acks)), func() { keepClosed(t, client) })
		})
	}
}

// withoutTimeouts keeps a stall of the machine from failing an attempt to connect. After such a
// failure, rueidis would reconnect although it has been closed; see [New].
type withoutTimeouts struct{ rueidis.Client }

func (c withoutTimeouts) Do(ctx context.Context, command rueidis.Completed) rueidis.RedisResult {
	return c.Client.Do(context.WithoutCancel(ctx), command)
}

func (c withoutTimeouts) DoMulti(ctx context.Context, commands ...rueidis.Completed) []rueidis.RedisResult {
	return c.Client.DoMulti(context.WithoutCancel(ctx), commands...)
}

// keepClosed closes client repeatedly until the test ends, because rueidis's Close misses a
// connection that is still being opened.
func keepClosed(t *testing.T, client rueidis.Client) {
	var closing sync.WaitGroup
	t.Cleanup(closing.Wait)
	closing.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(100 * time.Millisecond) {
			client.Close()
		}
	})
}

// rueidis returns ErrClosing for calls that were in flight during a failover.
func TestReplacedConnectionIsNotAClosedClient(t *testing.T) {
	t.Parallel()
	s := &server{connect(t, rueidis.ClientOption{InitAddress: []string{redistest.Start(t).Addr()}})}
	if err := s.markIfClosed(t.Context(), rueidis.ErrClosing); errors.Is(err, errkind.ErrClientClosed) {
		t.Errorf("got %v, want a transient error", err)
	}
}
