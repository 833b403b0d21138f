package redistest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
)

// slots is the number of hash slots in a Cluster.
const slots = 16384

// quickNodeTimeout is how long a node must be unresponsive before a Cluster with QuickFailover
// considers it down.
const quickNodeTimeout = 2 * time.Second

// QuickFailover is an option that makes a Cluster replace an unresponsive primary within seconds.
// Without it, the node timeout is Redis's default of 15 seconds, so that a stall causes no failover.
var QuickFailover = WithConfig("cluster-node-timeout", strconv.FormatInt(quickNodeTimeout.Milliseconds(), 10))

// Cluster is a Redis Cluster that belongs to one test. Each shard is a primary with its replicas.
type Cluster struct {
	t      testing.TB
	Shards [][]*Server // each shard's initial primary comes first
}

// StartCluster starts a cluster and waits until all nodes agree on its configuration. The options
// apply to every node.
func StartCluster(t testing.TB, shards, replicas int, opts ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	opts = append([]Option{WithConfig("cluster-enabled", "yes")}, opts...)
	for range shards {
		shard := make([]*Server, 0, 1+replicas)
		for range 1 + replicas {
			shard = append(shard, Start(t, opts...))
		}
		c.Shards = append(c.Shards, shard)
	}
	var met time.Time
	c.await("the nodes to know each other", func(node *Server) bool {
		// Repeat the introductions periodically, because a node gives up on a handshake that takes
		// longer than its node timeout.
		if time.Since(met) > 2*quickNodeTimeout {
			met = time.Now()
			c.meet()
		}
		known := fmt.Sprint(node.must("CLUSTER", "NODES"))
		return strings.Count(known, "\n") == shards*(1+replicas) && !strings.Contains(known, "handshake")
	})
	for i, shard := range c.Shards {
		primary := shard[0]
		primary.must("CLUSTER", "ADDSLOTSRANGE", strconv.Itoa(i*slots/shards), strconv.Itoa((i+1)*slots/shards-1))
		for _, replica := range shard[1:] {
			replica.must("CLUSTER", "REPLICATE", primary.nodeID())
		}
	}
	c.AwaitHealth()
	return c
}

func (c *Cluster) meet() {
	nodes := c.Nodes()
	for _, node := range nodes[1:] {
		nodes[0].must("CLUSTER", "MEET", "127.0.0.1", strconv.Itoa(node.Port), strconv.Itoa(node.busPort))
	}
}

// Options returns client options for tests that create their own client.
func (c *Cluster) Options() *redis.ClusterOptions {
	addrs := make([]string, 0, len(c.Nodes()))
	for _, node := range c.Nodes() {
		addrs = append(addrs, node.Addr())
	}
	return &redis.ClusterOptions{Addrs: addrs, TLSConfig: c.Shards[0][0].TLSConfig(), ContextTimeoutEnabled: true}
}

// Client returns a new cluster client that is closed when the test ends.
func (c *Cluster) Client(t testing.TB) *redis.ClusterClient {
	t.Helper()
	client := redis.NewClusterClient(c.Options())
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// AwaitHealth waits until every running node considers the cluster healthy and every replica is in
// sync with its primary.
func (c *Cluster) AwaitHealth() {
	c.t.Helper()
	c.await("a healthy cluster", func(node *Server) bool {
		// The state can be "ok" before the node knows all slots, so check the number of slots too.
		state := fmt.Sprint(node.must("CLUSTER", "INFO"))
		if fieldOf(state, "cluster_state") != "ok" || fieldOf(state, "cluster_slots_ok") != strconv.Itoa(slots) {
			return false
		}
		replication := node.replication()
		if fieldOf(replication, "role") == "master" {
			return strings.Count(replication, ",state=") == strings.Count(replication, ",state=online") // all its replicas are online
		}
		return fieldOf(replication, "master_link_status") == "up"
	})
}

// PrimaryOf returns the node that currently owns the key's slot according to the other nodes, or
// nil if there is none. It avoids CLUSTER SHARDS because some versions of Redis 7.2 and 7.4 list no
// slots for a shard whose former primary is dead.
func (c *Cluster) PrimaryOf(key string) *Server {
	c.t.Helper()
	nodes := running(c.Nodes())
	for _, node := range nodes {
		slot := node.must("CLUSTER", "KEYSLOT", key).(int64)
		for _, reply := range node.must("CLUSTER", "SLOTS").([]any) {
			slots := reply.([]any) // first slot, last slot, then the address and port of the primary and of each replica
			primary := slices.IndexFunc(nodes, func(n *Server) bool { return int64(n.Port) == slots[2].([]any)[1] })
			if primary >= 0 && slots[0].(int64) <= slot && slot <= slots[1].(int64) {
				return nodes[primary]
			}
		}
	}
	return nil
}

// Failover promotes a replica of the key's shard in a manual failover.
func (c *Cluster) Failover(key string) {
	c.t.Helper()
	primary := c.PrimaryOf(key)
	for _, shard := range c.Shards {
		if slices.Contains(shard, primary) {
			replica := shard[(slices.Index(shard, primary)+1)%len(shard)]
			replica.must("CLUSTER", "FAILOVER")
			return
		}
	}
}

// OtherPrimary returns a primary that does not own the key's slot.
func (c *Cluster) OtherPrimary(key string) *Server {
	c.t.Helper()
	own := c.PrimaryOf(key)
	for _, node := range running(c.Nodes()) {
		if node != own && node.isPrimary() {
			return node
		}
	}
	c.t.Fatal("redistest: no shard has another primary")
	return nil
}

// MoveSlotOf migrates the key's slot to a node of another shard, in the same steps as redis-cli
// --cluster reshard. After every step it calls then with the number of migrated keys.
func (c *Cluster) MoveSlotOf(key string, to *Server, then func(arrived, all int)) {
	c.t.Helper()
	from := c.PrimaryOf(key)
	slot := fmt.Sprint(from.must("CLUSTER", "KEYSLOT", key))
	to.must("CLUSTER", "SETSLOT", slot, "IMPORTING", from.nodeID())
	from.must("CLUSTER", "SETSLOT", slot, "MIGRATING", to.nodeID())
	keys, _ := from.must("CLUSTER", "GETKEYSINSLOT", slot, "1000").([]any)
	then(0, len(keys))
	for i, key := range keys {
		from.must("MIGRATE", "127.0.0.1", strconv.Itoa(to.Port), key, "0", "5000")
		then(i+1, len(keys))
	}
	for _, node := range []*Server{to, from} {
		node.must("CLUSTER", "SETSLOT", slot, "NODE", to.nodeID())
	}
	then(len(keys), len(keys))
}

// nodeID returns the node's ID in its Cluster.
func (s *Server) nodeID() string {
	s.T.Helper()
	return fmt.Sprint(s.must("CLUSTER", "MYID"))
}

// Nodes returns all nodes of the cluster.
func (c *Cluster) Nodes() []*Server { return slices.Concat(c.Shards...) }

// await waits until the condition holds for every running node.
func (c *Cluster) await(what string, condition func(node *Server) bool) {
	c.t.Helper()
	for _, node := range c.Nodes() {
		await.That(c.t, what, func() bool { return node.HasEnded() || condition(node) })
	}
}
