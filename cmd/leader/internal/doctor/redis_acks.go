package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/redisregister"
)

// knownReplicas is the number of a primary's replicas, including those that are down. A replica that
// returns can acknowledge the leases of a second primary, so it counts although INFO omits it.
type knownReplicas struct {
	count  int64
	source string // who knows them; empty if the doctor could not ask
	forget string // how to remove a replica that is gone for good
}

// checkAcks checks that the primary has exactly one replica more than the acknowledgments that the
// user has named. The doctor cannot see whether the instances really use that number.
func (t *redisTarget) checkAcks(ctx context.Context, r *Result, connected int64) {
	if t.known.source == "" {
		r.note("%d replica(s) are connected; the doctor cannot count any that are down", connected)
	} else {
		r.note("%d replica(s) are connected, and %d known to %s", connected, t.known.count, t.known.source)
	}
	t.judgeReplicaCount(r, connected)
	if t.isCluster() {
		t.checkReplicaMigration(r)
	}
	if err := t.node.Wait(ctx, 0, 0).Err(); isRestricted(err) {
		r.warn("WAIT is refused, so this user cannot lead with WithReplicaAcks: "+reason(err), t.remedyFor(err, "+wait"))
	}
	r.note("the doctor cannot see the instances' settings, so make sure that all of them use WithReplicaAcks %d", t.acks)
}

func (t *redisTarget) judgeReplicaCount(r *Result, connected int64) {
	all := max(connected, t.known.count)
	startMissing := "start the missing replicas"
	if connected < all {
		startMissing += ". If one is gone for good, " + t.known.forget
	}
	switch {
	case all > t.acks+1:
		remedy := fmt.Sprintf("set WithReplicaAcks to %d on every instance", all-1)
		if connected < all {
			remedy = startMissing + ". With all of them, " + remedy
		}
		r.warn(fmt.Sprintf("with %d replicas and WithReplicaAcks %d, the old and the new primary can both get acknowledgments "+
			"during a failover, so there can be two leaders", all, t.acks), remedy)
	case connected < t.acks:
		r.warn(fmt.Sprintf("instances with WithReplicaAcks %d cannot lead until that many replicas are connected", t.acks), startMissing)
	case connected == t.acks:
		remedy := fmt.Sprintf("run %d replicas", t.acks+1)
		if connected < all {
			remedy = startMissing
		}
		r.warn(fmt.Sprintf("with WithReplicaAcks %d, there is no leader once the primary or another replica fails", t.acks), remedy)
	default:
		r.note("that is the right number for WithReplicaAcks %d", t.acks)
	}
}

// checkReplicaMigration checks that a promoted node cannot get a replica from another shard, with
// which both sides of a partition would get acknowledgments.
func (t *redisTarget) checkReplicaMigration(r *Result) {
	const name = "cluster-allow-replica-migration"
	switch allowed, err := t.setting(name); {
	case err != nil:
		r.unreadable(name+", which must be no on every node", err)
	case allowed != "no":
		r.warn(name+" is yes, so a promoted node can get another shard's replica, and a partition can cause two leaders",
			"run CONFIG SET "+name+" no, after which a shard that has lost its replicas gets none from another shard")
	}
}

// countClusterReplicas sets t.known if the node can list the election's shard. Redis 6.2 cannot.
func (t *redisTarget) countClusterReplicas(ctx context.Context) {
	shards := t.node.ClusterShards(ctx).Val()
	slot := int64(redisregister.SlotOf(t.names.Lock))
	holdsElection := func(slots redis.SlotRange) bool { return slots.Start <= slot && slot <= slots.End }
	own := slices.IndexFunc(shards, func(shard redis.ClusterShard) bool { return slices.ContainsFunc(shard.Slots, holdsElection) })
	if own < 0 {
		return
	}
	count := len(shards[own].Nodes) - 1
	// Redis 7.0 lists a failed primary that has been replaced as a shard without slots. It returns as
	// a replica, perhaps of this shard.
	for _, shard := range shards {
		if len(shard.Slots) == 0 && len(shard.Nodes) == 1 && shard.Nodes[0].Health != "online" {
			count++
		}
	}
	t.known = knownReplicas{count: int64(count), source: "the Cluster", forget: "run CLUSTER FORGET with its ID on every node"}
}
