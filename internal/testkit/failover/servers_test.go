//go:build linux || darwin

package failover

import (
	"context"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/redisstore"
)

// Redis's default values of down-after-milliseconds and cluster-node-timeout.
const (
	defaultDownAfter   = 30 * time.Second
	defaultNodeTimeout = 15 * time.Second
)

// servers is a Redis deployment of several servers, with the faults that it supports.
type servers struct {
	client       func(*testing.T) redis.UniversalClient
	leaderClient func(*testing.T) redis.UniversalClient // for the initial leader

	detection time.Duration // how long a failure goes unnoticed with the default timeouts

	kill         func() // kills the primary
	change       func() // starts a manual failover
	awaitAnother func() // waits until the primary has changed

	stopReplication, isolate, heal, silence func() // Sentinel only
	moveSlot                                func() // Cluster only

	isolateWithReplica func() (changeSides func())
	awaitWorstMoment   func() // waits until a change of sides causes the longest overlap
}

func onSentinel(t *testing.T, k kind) servers {
	var options []redistest.Option
	for i := 0; i < len(k.config); i += 2 {
		options = append(options, redistest.WithConfig(k.config[i], k.config[i+1]))
	}
	r := redistest.StartSentinels(t, k.replicas, options...)
	if k.defaults {
		r.RestartMonitors() // restores the default intervals of their checks
		r.DownAfter = defaultDownAfter
		r.SetDownAfter(defaultDownAfter)
	}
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
		detection:       defaultDownAfter,
		silence:         r.PauseFirstMachine,
		kill:            first.Kill,
		change:          r.Failover,
		awaitAnother:    func() { r.AwaitPrimary(first) },
		stopReplication: r.StopReplication,
		isolate:         r.Isolate,
		heal:            r.Heal,

		isolateWithReplica: r.IsolateWithReplica,
		awaitWorstMoment:   func() { time.Sleep(config.LockTTL) }, // the new primary's quarantine
	}
}

func onCluster(t *testing.T, k kind) servers {
	var options []redistest.Option
	if !k.defaults {
		options = append(options, redistest.QuickFailover)
	}
	r := redistest.StartCluster(t, 3, k.replicas, options...)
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
		detection:    defaultNodeTimeout,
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

// onDividedCluster starts a Cluster for a partition that also divides the clients. It has the
// default node timeout, because with a short one, an isolated primary stops accepting writes in time.
func onDividedCluster(t *testing.T, k kind) servers {
	if runtime.GOOS != "linux" {
		t.Skip("the partition needs Linux's loopback addresses")
	}
	r := redistest.StartCluster(t, 3, k.replicas, redistest.WithConfig("repl-diskless-sync-delay", "0"))
	first := r.PrimaryOf(key)
	first.AwaitUptime(2 * time.Second)
	shard := r.Shards[slices.IndexFunc(r.Shards, func(shard []*redistest.Server) bool { return shard[0] == first })]
	front := servertest.NewProxy(t, first.Addr())
	config := k.settings()
	return servers{
		client: func(t *testing.T) redis.UniversalClient {
			options := r.Options()
			options.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == first.Addr() {
					addr = front.Addr()
				}
				return new(net.Dialer).DialContext(ctx, network, addr)
			}
			client := redisstore.NewClusterClient(options, &config)
			t.Cleanup(func() { _ = client.Close() })
			return client
		},
		// A client of that one server cannot reach the other side.
		leaderClient: func(t *testing.T) redis.UniversalClient { return first.Client(t) },
		isolateWithReplica: func() func() {
			changeSides := r.IsolateWithReplica(first, shard[2])
			front.Cut()
			return changeSides
		},
		detection:    defaultNodeTimeout,
		awaitAnother: func() { awaitReply(t, shard[1], "role:master", "INFO", "replication") },
		// The old primary stops accepting writes before the quarantine ends, so waiting for that
		// end would only delay the next leader.
		awaitWorstMoment: func() { awaitReply(t, first, "cluster_state:fail", "CLUSTER", "INFO") },
	}
}

// awaitReply waits until a server's reply to a command contains want.
func awaitReply(t *testing.T, server *redistest.Server, want string, command ...any) {
	client := server.Client(t)
	await.That(t, want, func() bool {
		reply, _ := client.Do(t.Context(), command...).Text()
		return strings.Contains(reply, want)
	})
}
