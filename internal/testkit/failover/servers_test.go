//go:build linux || darwin

package failover

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
)

// servers are a Redis of several servers, and what can happen to it.
type servers struct {
	client       func(*testing.T) redis.UniversalClient
	leaderClient func(*testing.T) redis.UniversalClient // of who leads at the beginning

	kill         func() // the primary
	change       func() // the primary for another, at somebody's command
	awaitAnother func() // primary than there was at first

	stopReplication, isolate, heal func() // of Sentinel's only
	moveSlot                       func() // of a Cluster only
}

func onSentinel(t *testing.T, k kind) servers {
	var options []redistest.Option
	for i := 0; i < len(k.config); i += 2 {
		options = append(options, redistest.WithConfig(k.config[i], k.config[i+1]))
	}
	r := redistest.StartSentinels(t, k.replicas, options...)
	r.TakeForDead(time.Minute) // until awaitAnother
	first := r.Servers[0]
	first.AwaitUptime(2 * time.Second)
	return servers{
		client:          func(t *testing.T) redis.UniversalClient { return r.Client(t) },
		leaderClient:    func(t *testing.T) redis.UniversalClient { return r.IsolatedClient(t) },
		kill:            first.Kill,
		change:          r.Failover,
		awaitAnother:    func() { r.AwaitPrimary(first) },
		stopReplication: r.StopReplication,
		isolate:         r.Isolate,
		heal:            r.Heal,
	}
}

func onCluster(t *testing.T, k kind) servers {
	r := redistest.StartCluster(t, 3, k.replicas)
	first := r.PrimaryOf(key)
	first.AwaitUptime(2 * time.Second)
	client := func(t *testing.T) redis.UniversalClient { return r.Client(t) }
	return servers{
		client:       client,
		leaderClient: client,
		kill:         first.Kill,
		change:       func() { r.Failover(key) },
		awaitAnother: func() {
			await.That(t, "another primary", func() bool { now := r.PrimaryOf(key); return now != nil && now != first })
		},
		// This is far slower than an operator's tool, so that heartbeats meet every step of it. The
		// leader can renew at none of the four between the first of its keys and the last. Those, the
		// heartbeat before, which may just have been, and a renewal's retry must fit into the lease
		// of nine seconds that it counts on.
		moveSlot: func() {
			r.MoveSlotOf(key, r.OtherPrimary(key), func(int, int) { time.Sleep(k.settings().HeartbeatInterval / 4) })
		},
	}
}
