//go:build linux || darwin

package failover

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
)

// servers is a Redis deployment of several servers, with the faults that it supports.
type servers struct {
	client       func(*testing.T) redis.UniversalClient
	leaderClient func(*testing.T) redis.UniversalClient // for the initial leader

	kill         func() // kills the primary
	change       func() // starts a manual failover
	awaitAnother func() // waits until the primary has changed

	stopReplication, isolate, heal func() // Sentinel only
	moveSlot                       func() // Cluster only
}

func onSentinel(t *testing.T, k kind) servers {
	var options []redistest.Option
	for i := 0; i < len(k.config); i += 2 {
		options = append(options, redistest.WithConfig(k.config[i], k.config[i+1]))
	}
	r := redistest.StartSentinels(t, k.replicas, options...)
	r.DownAfter = k.downAfter
	r.SetDownAfter(time.Minute) // until awaitAnother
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
		// The migration is far slower than redis-cli's, so that heartbeats run into every step of
		// it. The leader cannot renew during the four steps between its first key and its last.
		// Those steps, the preceding heartbeat interval and one retry must fit into the nine
		// seconds of the lease that the leader trusts.
		moveSlot: func() {
			r.MoveSlotOf(key, r.OtherPrimary(key), func(int, int) { time.Sleep(k.settings().HeartbeatInterval / 4) })
		},
	}
}
