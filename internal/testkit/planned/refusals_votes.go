package planned

import (
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file tests the refusals that depend on the sentinels or on a Cluster's other primaries.

var sentinelRefusals = []refusal{
	{name: "most sentinels are down", run: mostSentinelsAreDown},
	{name: "all replicas are silent under Sentinel", run: silenceUnderSentinel},
	{name: "a replica was dropped before the start", run: replicaWasDropped},
	{name: "the user may not load scripts", run: sentinelUserWithoutEval},
	{name: "the sentinels are split evenly", run: evenSplit},
}

var clusterRefusals = []refusal{
	{name: "the other primaries are down", run: otherPrimariesAreDown},
	{name: "a backup is no promotion", run: backupIsNoPromotion},
	{name: "a Cluster's user may not load scripts", run: clusterUserWithoutEval},
	{name: "a takeover", run: takeover},
	{name: "a promoted node has a replica", run: promotedNodeHasAReplica},
	{name: "a slot moves", run: slotMoves},
}

func mostSentinelsAreDown(t *testing.T, connect Connect) {
	s := startSentinels(t)
	h := lead(t, connect, s.through(0))
	s.Monitors()[1].Kill()
	s.Monitors()[2].Kill()
	h.expectRenewal()
	await.Success(t, "a lease for a new instance", newHolder(t, connect, s.through(0)).inOtherElection().acquire)

	s.Servers[2].Kill()
	h.expectRefusal(h.renew, "only 1 of 3 sentinels")

	s.Monitors()[1].Start()
	h.expectRenewal()
}

// Unlike an address, the sentinels can rule out a promotion.
func silenceUnderSentinel(t *testing.T, connect Connect) {
	s := startSentinels(t)
	h := lead(t, connect, s.through(0))
	s.Servers[1].Pause()
	s.Servers[2].Pause()
	awaitInfo(t, s.Servers[0], ",lag=4")
	h.expectRenewal()
}

// The manual's users for queries and admin commands have only EVALSHA.
func sentinelUserWithoutEval(t *testing.T, connect Connect) {
	s := startSentinels(t)
	h := lead(t, connect, s.through(0))
	redisusers.Enter(t, "ACL SETUSER "+user+" -eval", s.Servers[0])
	s.Servers[2].Kill()
	awaitInfo(t, s.Servers[0], "connected_slaves:1")
	h.expectRenewal()
}

func clusterUserWithoutEval(t *testing.T, connect Connect) {
	c := startCluster(t)
	h := lead(t, connect, c.Target)
	redisusers.Enter(t, "ACL SETUSER "+user+" -eval", c.primary)
	c.replica.Kill()
	awaitInfo(t, c.primary, "connected_slaves:0")
	h.expectRenewal()
}

// A job that starts late in a partition finds a primary that shows no missing replica.
func replicaWasDropped(t *testing.T, connect Connect) {
	startSentinels(t).expectNoLeaseOnTheOldSide(connect)
}

// expectNoLeaseOnTheOldSide leaves only the primary and one sentinel, and then starts an instance.
func (s monitored) expectNoLeaseOnTheOldSide(connect Connect) {
	for _, server := range slices.Concat(s.Servers[1:], s.Monitors()[1:]) {
		server.Kill()
	}
	awaitInfo(s.t, s.Servers[0], "connected_slaves:0")
	h := newHolder(s.t, connect, s.through(0))
	h.expectRefusal(h.acquire, "only 1 of 3 sentinels")
}

// Two of four sentinels name the old primary, and two a promoted replica.
func evenSplit(t *testing.T, connect Connect) {
	old, promoted := startServer(t), startServer(t)
	promoted.Follow(old)
	// Sentinels would settle their difference, so each pair monitors a separate primary, and the
	// clients know all four addresses.
	groups := [2]monitored{startSentinels(t), startSentinels(t)}
	name := groups[0].Options().MasterName
	for _, group := range groups { // otherwise the third sentinel would introduce itself to its pair again
		redisusers.Enter(t, "SENTINEL REMOVE "+name, group.Monitors()...)
	}
	monitor := func(server *redistest.Server, sentinels ...*redistest.Server) {
		redisusers.Enter(t, fmt.Sprintf("SENTINEL MONITOR %s 127.0.0.1 %d 9", name, server.Port), sentinels...)
	}
	promoted.Promote()
	var sides [2]Target
	for i, server := range []*redistest.Server{old, promoted} {
		spare := startServer(t)
		spare.Follow(server)
		pair := groups[i].Monitors()[:2]
		monitor(server, pair...)
		for _, sentinel := range pair {
			awaitSentinelInfo(t, sentinel, "slaves=1,sentinels=2")
		}
		if server == old {
			await.Success(t, "a lease", newHolder(t, connect, at(old.Addr())).acquire) // ends the first quarantine
		}
		spare.Kill()
		sides[i] = groups[i].through(0)
		sides[i].Addrs = []string{pair[0].Addr(), pair[1].Addr()}
		for range 2 {
			cutOff := servertest.NewProxy(t, "127.0.0.1:1")
			sides[i].Addrs = append(sides[i].Addrs, cutOff.Addr())
		}
	}

	lead(t, connect, sides[0])
	rival := newHolder(t, connect, sides[1])
	rival.expectRefusal(rival.acquire, "only 2 of 4 sentinels")
	if record := promoted.Client(t).Get(t.Context(), redisregister.NamesOf("jobs").Record).Val(); record != "" {
		t.Errorf("the new primary has the record %s, want no quarantine", record)
	}

	third := groups[1].Monitors()[2]
	monitor(promoted, third)
	await.Success(t, "a lease after a third vote", rival.acquire)
}

func awaitSentinelInfo(t *testing.T, sentinel *redistest.Server, want string) {
	t.Helper()
	client := sentinel.Client(t)
	await.That(t, want, func() bool { return strings.Contains(client.Info(t.Context(), "sentinel").Val(), want) })
}

func sentinelsAreHidden(t *testing.T, connect Connect) {
	target := startSentinels(t).through(0)
	create := func(target Target) error {
		_, err := leaderelection.New(connect(t, target), leaderelection.NewConfig("jobs"))
		return err
	}
	if err := create(target); err == nil || !strings.Contains(err.Error(), "store.New") {
		t.Errorf("New returned %v, want an error that names a constructor", err)
	}
	acknowledged := target
	acknowledged.Acks = 1
	must.Succeed(t, create(acknowledged))
	ignoring := target
	ignoring.IgnoreReplicas = true
	must.Succeed(t, create(ignoring))
}

// A cluster has one replica in each shard. Its nodes take an hour to give up on each other,
// so that Redis's own protection cannot make a test pass.
type cluster struct {
	*redistest.Cluster
	Target
	primary, replica *redistest.Server // of the election "jobs"
}

func startCluster(t *testing.T) cluster { return startClusterOf(t, 3) }

func startClusterOf(t *testing.T, shards int) cluster {
	c := cluster{Cluster: redistest.StartCluster(t, shards, 1, redistest.WithConfig("repl-diskless-sync-delay", "0"))}
	createUser(t, c.Nodes()...)
	redisusers.Enter(t, redisusers.Addition(t, user, user, "+cluster|slots"), c.Nodes()...)
	redisusers.Enter(t, "CONFIG SET cluster-node-timeout 3600000", c.Nodes()...)
	c.primary = c.PrimaryOf("jobs")
	for _, shard := range c.Shards {
		if shard[0] == c.primary {
			c.replica = shard[1]
		}
	}
	c.Target = at(c.primary.Addr())
	c.IsCluster = true
	return c
}

func otherPrimariesAreDown(t *testing.T, connect Connect) { startCluster(t).loseVoters(t, connect) }

// NodesHaveNoAddresses tests a Cluster that names no hosts, as behind a load balancer.
func NodesHaveNoAddresses(t *testing.T, connect Connect) {
	c := startCluster(t)
	redisusers.Enter(t, "CONFIG SET cluster-preferred-endpoint-type unknown-endpoint", c.Nodes()...)
	c.loseVoters(t, connect)
}

// loseVoters kills the replica and the other primaries, one after the other.
func (c cluster) loseVoters(t *testing.T, connect Connect) {
	h := lead(t, connect, c.Target)
	others := slices.DeleteFunc(slices.Clone(c.Shards), func(shard []*redistest.Server) bool { return shard[0] == c.primary })

	others[0][0].Kill()
	c.replica.Kill()
	awaitInfo(t, c.primary, "connected_slaves:0")
	h.expectRenewal()

	others[1][0].Kill()
	h.expectRefusal(h.renew, "only 0 of the Cluster's 2 other primaries")
}

// The first backup gives a server a backlog and a new replication ID, as a promotion does.
func backupIsNoPromotion(t *testing.T, connect Connect) {
	c := redistest.StartCluster(t, 3, 0, redistest.WithConfig("repl-diskless-sync-delay", "0"))
	createUser(t, c.Nodes()...)
	redisusers.Enter(t, redisusers.Addition(t, user, user, "+cluster|slots"), c.Nodes()...)
	redisusers.Enter(t, "CONFIG SET cluster-node-timeout 3600000", c.Nodes()...)
	target := at(c.PrimaryOf("jobs").Addr())
	target.IsCluster = true
	primary, other := c.PrimaryOf("jobs"), c.OtherPrimary("jobs")
	h := lead(t, connect, target)

	other.Kill()
	must.Succeed(t, primary.CLI("--rdb", filepath.Join(t.TempDir(), "backup.rdb")).Run())
	h.expectRenewal()
}

// The client reaches every node, but the old primary does not learn that it was replaced.
func takeover(t *testing.T, connect Connect) {
	if runtime.GOOS != "linux" {
		t.Skip("the partition needs Linux's loopback addresses")
	}
	c := startCluster(t)
	h := lead(t, connect, c.Target)
	locate := func() (string, error) {
		state, err := h.store.Renew(t.Context(), h.lease)
		return state.Location.Server, err
	}
	old, err := locate()
	must.Succeed(t, err)

	c.Isolate(c.primary)
	c.raiseEpoch(t)
	redisusers.Enter(t, "CLUSTER FAILOVER TAKEOVER", c.replica)
	for _, shard := range c.Shards {
		if shard[0] != c.primary {
			awaitOwner(t, shard[0], c.replica)
		}
	}
	time.Sleep(time.Second) // until any earlier check is too old to be shared
	if server, err := locate(); server == old && err == nil {
		t.Error("the old primary has confirmed a lease, want a refusal or a move to the new primary")
	}
}

// After a takeover in a partition, each side can have a primary with a replica, and one of two voters.
func promotedNodeHasAReplica(t *testing.T, connect Connect) {
	c := startCluster(t)
	other := c.OtherPrimary("jobs")
	await.That(t, "a failover", func() bool {
		_ = c.replica.CLI("CLUSTER", "FAILOVER").Run() // has no effect until the replica is in sync
		time.Sleep(time.Second)
		return c.PrimaryOf("jobs") == c.replica
	})
	awaitInfo(t, c.replica, "state=online")
	other.Kill()
	h := newHolder(t, connect, c.Target)
	h.expectRefusal(h.acquire, "of the Cluster's 2 other primaries")
}

// raiseEpoch gives the nodes outside the partition a later epoch than the old primary's. A replica can
// share the latest epoch with its primary. It then keeps it in a takeover, which the others ignore.
func (c cluster) raiseEpoch(t *testing.T) {
	t.Helper()
	must.Run(t, c.OtherPrimary("jobs").CLI("CLUSTER", "BUMPEPOCH"))
	currentEpoch := regexp.MustCompile(`cluster_current_epoch:\d+`)
	epochOf := func(node *redistest.Server) string {
		info, _ := node.CLI("CLUSTER", "INFO").Output()
		return currentEpoch.FindString(string(info))
	}
	await.That(t, "a common epoch", func() bool {
		epoch := epochOf(c.replica)
		differs := func(node *redistest.Server) bool { return node != c.primary && epochOf(node) != epoch }
		return epoch != "" && !slices.ContainsFunc(c.Nodes(), differs)
	})
}

// awaitOwner waits until node takes owner for the primary of some slots.
func awaitOwner(t *testing.T, node, owner *redistest.Server) {
	t.Helper()
	client := node.Client(t)
	isPrimary := regexp.MustCompile(regexp.QuoteMeta(owner.Addr()) + `@\S+ master .* connected \d`)
	await.Success(t, "a node to learn of the takeover", func() error {
		if nodes := client.ClusterNodes(t.Context()).Val(); !isPrimary.MatchString(nodes) {
			return fmt.Errorf("got the nodes\n%swant %s as a primary", nodes, owner.Addr())
		}
		return nil
	})
}

// During a migration, the other primaries name the source although the keys are on the target.
func slotMoves(t *testing.T, connect Connect) {
	c := startCluster(t)
	h := lead(t, connect, c.Target)
	h.lease.TTL = time.Hour // once the lock's key has expired, Redis rejects the script until the slot has moved
	h.expectRenewal()
	for _, shard := range c.Shards {
		shard[1].Kill()
	}
	c.MoveSlotOf("jobs", c.OtherPrimary("jobs"), func(arrived, all int) {
		if arrived == 0 || arrived == all {
			h.expectRenewal()
		}
	})
}
