//go:build linux || darwin

package failover

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

// servers is a Redis deployment of several servers, with the faults that it supports.
type servers struct {
	client       func(*testing.T) redis.UniversalClient
	leaderClient func(*testing.T) redis.UniversalClient // for the initial leader

	kill         func() // kills the primary
	change       func() // starts a manual failover
	awaitAnother func() // waits until the primary has changed

	stopReplication, isolate, heal, silence func() // Sentinel only
	moveSlot                                func() // Cluster only
}

func onSentinel(t *testing.T, k kind) servers {
	var options []redistest.Option
	for i := 0; i < len(k.config); i += 2 {
		options = append(options, redistest.WithConfig(k.config[i], k.config[i+1]))
	}
	r := redistest.StartSentinels(t, k.replicas, options...)
	r.DownAfter = k.downAfter
	first := r.Servers[0]
	first.AwaitUptime(2 * time.Second)
	config := k.settings()
	clientWith := func(options *redis.FailoverOptions) func(*testing.T) redis.UniversalClient {
		// The clients use the sentinel that may go silent, and learn of the others from it.
		options.SentinelAddrs = options.SentinelAddrs[:1]
		return func(t *testing.T) redis.UniversalClient {
			return redistest.FailoverClientFrom(t, options, func(o *redis.FailoverOptions) *redis.Client {
				return redisstore.NewFailoverClient(o, &config)
			})
		}
	}
	return servers{
		client:          clientWith(r.Options()),
		leaderClient:    clientWith(r.IsolatedOptions()),
		silence:         r.PauseFirstMachine,
		kill:            first.Kill,
		change:          r.Failover,
		awaitAnother:    func() { r.AwaitPrimary(first) },
		stopReplication: r.StopReplication,
		isolate:         r.Isolate,
		heal:            r.Heal,
	}
}

func onCluster(t *testing.T, k kind) servers {
	r := redistest.StartCluster(t, 3, k.replicas, redistest.QuickFailover)
	first := r.PrimaryOf(key)
	first.AwaitUptime(2 * time.Second)
	config := k.settings()
	client := func(t *testing.T) redis.UniversalClient {
		client := redisstore.NewClusterClient(r.Options(), &config)
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	return servers{
		client:       client,
		leaderClient: client,
		kill:         first.Kill,
		change:       func() { r.Failover(key) },
		awaitAnother: func() {
			await.That(t, "another primary", func() bool { now := r.PrimaryOf(key); return now != nil && now != first })
		},
		// The migration is far slower than redis-cli's, so that heartbeats run into every step of
		// it. The leader cannot renew during the four steps between its first key and its last.
		// Those steps, the preceding heartbeat interval and one retry must fit into the nine
		// seconds of the lease that the leader trusts.
		moveSlot: func() {
			r.MoveSlotOf(key, r.OtherPrimary(key), func(int, int) { time.Sleep(k.settings().HeartbeatInterval / 4) })
		},
	}
}
