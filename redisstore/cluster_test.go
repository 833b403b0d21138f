package redisstore_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/redisstore"
)

// onCluster returns a fixture for an election with the default name on a Cluster.
func onCluster(t *testing.T, cluster *redistest.Cluster, opts ...redisstore.Option) *fixture {
	t.Helper()
	trial := &fixture{TB: t, key: leaderelection.DefaultRedisKeyName}
	options := cluster.Options()
	options.Username, options.Password = minimalUser, password
	options.ReadTimeout = 10 * time.Second // WAIT gets half of this
	options.ReadOnly = true                // sends READONLY, and does no harm
	for _, node := range cluster.Nodes() {
		node.PermitUser(minimalUser, electorRules(t, trial.key)...)
		node.PermitUser(minimalUser, redisusers.Rules(t, "elector +cluster", "")...)
		if len(opts) > 0 {
			node.PermitUser(minimalUser, redisusers.Rules(t, "elector +wait", "")...)
		}
	}
	trial.store = storeWithClient(t, redis.NewClusterClient(options), opts...)
	cluster.PrimaryOf(trial.key).AwaitUptime(2 * time.Second) // a shorter uptime would cause a quarantine
	return trial.withoutQuarantine()
}

// subscribed returns the nodes that have subscribed connections, once for each.
func subscribed(cluster *redistest.Cluster) (at []*redistest.Server) {
	for _, node := range cluster.Nodes() {
		for range regexp.MustCompile(` sub=[1-9]`).FindAllString(node.Clients(), -1) {
			at = append(at, node)
		}
	}
	return at
}

func TestF20ElectionsOnACluster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3, 1)
	trial := onCluster(t, cluster)
	options := cluster.Options()
	options.ReadOnly, options.RouteRandomly = true, true // elections must still read only from primaries
	trial.store = storeWithClient(t, redis.NewClusterClient(options))

	// The two configured names hash to different slots, which are on different nodes here.
	if cluster.PrimaryOf(leaderelection.DefaultRedisKeyName) == cluster.PrimaryOf(leaderelection.DefaultRedisInfoKeyName) {
		t.Fatal("both keys are on one node, but the test needs them on different nodes")
	}
	must.Be(t, trial.candidate("first", long).win().announce(), nil)

	// Elections on all nodes share one subscription, because a Cluster forwards published messages
	// to every node.
	leases, notifications := map[*redistest.Server]*lease{}, map[*redistest.Server]<-chan contract.Notification{}
	for i := 0; len(leases) < 3; i++ {
		election := trial.forKey(fmt.Sprint("jobs-", i))
		if node := cluster.PrimaryOf(election.key); leases[node] == nil {
			leases[node], notifications[node] = election.withoutQuarantine().candidate("leader", long).win(), trial.store.Watch(t.Context(), election.key, "")
			election.awaitNotification("the subscription", notifications[node], contract.NotificationMissed)
		}
	}
	if at := subscribed(cluster); len(at) != 1 {
		t.Errorf("got %d subscribed connections, want 1", len(at))
	}
	for node, held := range leases {
		held.release()
		held.awaitNotification("the release of "+held.key, notifications[node], contract.NotificationVacant)
	}
}

// A slot migrates to another node, key by key, while the leader renews (ASK, TRYAGAIN, MOVED). The
// lease and the term survive. Acknowledgments must then come from the new node's replicas.
func TestF20SlotMigrationKeepsTheLeader(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]redisstore.Option{"without acks": nil, "with acks": {redisstore.WithReplicaAcks(1)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := redistest.StartCluster(t, 2, len(opts))
			trial := onCluster(t, cluster, opts...)
			leader := trial.candidate("leader", 2*waitTimeout).win()
			to := cluster.OtherPrimary(trial.key)
			cluster.MoveSlotOf(trial.key, to, func(arrived, all int) {
				if arrived == 0 || arrived == all {
					leader.awaitRenewal(fmt.Sprintf("while %d of %d keys have moved", arrived, all))
				} else { // Redis rejects a script whose keys are split between two nodes (TRYAGAIN)
					_, _ = leader.tryRenew()
				}
			})
			if cluster.PrimaryOf(trial.key) != to {
				t.Fatal("the slot has not moved")
			}
			if len(opts) > 0 {
				shard := slices.IndexFunc(cluster.Shards, func(shard []*redistest.Server) bool { return shard[0] == to })
				replica := cluster.Shards[shard][1]
				replica.Pause()
				defer replica.Resume()
				if _, err := leader.tryRenew(); err == nil {
					t.Error("Renew succeeded while the new node's replica is paused, want an error")
				}
				replica.Resume()
			}
			leader.awaitRenewal("after the slot has moved")
		})
	}
}

// The slot's primary stops responding without closing any connection. A replica is promoted, and
// the leader finds it even though its process is busy with other elections.
func TestF13ClusterFailsOver(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	cluster := redistest.StartCluster(t, 3, 2, redistest.QuickFailover) // an odd number of primaries elects the replica
	trial := onCluster(t, cluster, redisstore.WithReplicaAcks(1))
	leader := trial.candidate("leader", 2*waitTimeout).win()
	var busy sync.WaitGroup
	for range 32 {
		busy.Go(func() { _, _ = trial.store.Read(t.Context(), trial.candidate("reader", long).who) })
	}
	busy.Wait()

	primary := cluster.PrimaryOf(trial.key)
	primary.Pause()
	defer primary.Resume()
	leader.awaitRenewal("with another primary")
}

func TestSingleServerClientOnAClusterIsExplained(t *testing.T) {
	t.Parallel()
	node := redistest.StartCluster(t, 2, 0).OtherPrimary("jobs")
	store := redisstore.New(node.Client(t))
	_, err := store.Read(t.Context(), contract.Candidate{Key: "jobs"})
	if !errkind.IsRejection(err) || errkind.IsPermanent(err) || !strings.Contains(err.Error(), "use a Cluster client") {
		t.Errorf("got %v, want a temporary rejection that recommends a Cluster client", err)
	}
}
