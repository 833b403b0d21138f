package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// eviction looks whether Redis may throw leases away. Those that are gone come back with
// the next renewal, and whoever finds none waits, as long as the number of evictions
// tells that there may have been one (F15).
func eviction(ctx context.Context, e *target, r *Result) {
	policy, limited := e.info["maxmemory_policy"], r.number(e.info["maxmemory"]) > 0
	const remedy = "CONFIG SET maxmemory-policy noeviction, or give elections a Redis of their own"
	mayEvict := limited && policy != "noeviction"
	if mayEvict && evictsNow(ctx, e, r) {
		return
	}
	switch {
	case !limited:
		r.note("maxmemory is not set: nothing is evicted")
	case policy == "noeviction" && r.number(e.info["used_memory"]) >= r.number(e.info["maxmemory"])/100*95: // it hovers just below
		e.full = cause{
			why: fmt.Sprintf("Redis is full: it uses %s of %s (maxmemory). Elections go on, but writes of other programs fail (OOM). Candidates may be missing from the list, and still take over", e.info["used_memory_human"], e.info["maxmemory_human"]),
			do:  "raise maxmemory, or delete data of other programs. Keep noeviction",
		}
		r.because(Warn, e.full)
	case policy == "noeviction":
		r.note("%s: nothing is evicted, and elections go on when maxmemory is reached", policy)
	case strings.HasPrefix(policy, "allkeys-"):
		r.warn(policy+" may evict any key at maxmemory, the three of a lease too", remedy)
	case policy == "volatile-ttl":
		r.warn(policy+" evicts at maxmemory what expires next: the lock, before all else", remedy)
	default:
		r.warn(policy+" may evict at maxmemory what has an expiry, as leases have", remedy)
	}
	evicted, told := e.info["evicted_keys"]
	switch {
	case mayEvict && !told:
		r.fail("INFO doesn't tell of evictions: a lease that was evicted would be granted to somebody else", remedy)
	case told && evicted != "0":
		after := "nothing: it evicts no more, and the count ends with its next restart"
		if mayEvict {
			after = remedy
		}
		r.warn(evicted+" keys were evicted since Redis started: it may have forgotten a lease, so a first election waits for one TTL", after)
	}
}

// evictsNow compares the count of evictions with that of the beginning. The check of round trips lies in between, which
// takes a second.
func evictsNow(ctx context.Context, e *target, r *Result) bool {
	stats := fieldsOf(e.node.Info(ctx, "stats").Val())
	more := r.number(stats["evicted_keys"]) - r.number(e.info["evicted_keys"])
	if e.evicts = more > 0; e.evicts {
		r.because(Fail, cause{
			fmt.Sprintf("Redis is evicting now: %d keys in %s (%s, %s). Each time that it evicts the election's keys, the wait for a new leader begins anew",
				more, text.Duration(time.Since(e.infoAt)), e.info["maxmemory_policy"], e.info["maxmemory_human"]),
			"give elections a Redis of their own, or:\nCONFIG SET maxmemory-policy noeviction",
			"a candidate can be elected within one --ttl. With noeviction, writes of other programs fail while Redis is full",
		})
	}
	return e.evicts
}

// persistence says what a restart costs. Leases need none: data that was lost is noticed
// and waited out.
func persistence(_ context.Context, e *target, r *Result) {
	costs := fmt.Sprintf("after a restart the leader leads on, and a new one has to wait for one TTL (%v)", e.Config.LockTTL)
	snapshots, err := e.setting("save")
	switch {
	case e.info["rdb_last_bgsave_status"] == "err", e.info["aof_last_write_status"] == "err":
		r.warn("Redis's last write to its disk has failed", "look whether the disk is full; Redis's log says what else is wrong")
	case e.info["aof_enabled"] == "1":
		r.note("AOF: a restart loses the last second or less; %s", costs)
	case err != nil:
		r.note("no AOF; %s, and without snapshots the history is lost", costs)
		r.unknown("whether snapshots are taken", err, fmt.Sprintf("look at save in redis.conf, or ACL SETUSER %s +config|get", e.user()))
	case snapshots == "":
		r.note("none: a restart loses the history; %s; terms still grow", costs)
	default:
		r.note("snapshots (save %s): a restart loses what came since; %s", snapshots, costs)
	}
}

// replication says what a failover may lose. An old primary may be cut off together with its leader, and go on to
// confirm it. Meanwhile the other side elects another. For how long both lead, docs/redis.md says (F14).
func replication(_ context.Context, e *target, r *Result) {
	if e.info["role"] == "slave" {
		r.note("this is a replica: see the check of topology")
		return
	}
	replicas := r.number(e.info["connected_slaves"])
	text, err := e.setting("min-replicas-to-write")
	needed := r.number(text)
	if good := r.number(cmp.Or(e.info["min_slaves_good_slaves"], e.info["connected_slaves"])); good < needed {
		r.fail(fmt.Sprintf("min-replicas-to-write is %d, and %d are there: Redis refuses writes (NOREPLICAS), so nobody is elected", needed, good), "start the replicas that are missing")
	}
	if replicas == 0 {
		r.note("no replica: no failover loses anything; while Redis is down, nobody new leads")
		return
	}
	r.note("%d replica(s)", replicas)
	const acks = "WithReplicaAcks rules it out, with replicas - 1 and at least 1"
	switch lag := r.number(e.settings["min-replicas-max-lag"]); {
	case err != nil:
		r.unknown("min-replicas-to-write", err, fmt.Sprintf("look at it in redis.conf, or ACL SETUSER %s +config|get. %s", e.user(), acks))
	case needed > 0 && lag == 1:
		r.note("an old primary that is cut off refuses writes within 3 s (min-replicas-to-write)")
	case needed > 0 && lag > 0:
		r.warn(fmt.Sprintf("a primary that is cut off with its leader goes on for up to %d s (min-replicas-max-lag): two may lead for so long, less the failover and the margin", lag+2), "CONFIG SET min-replicas-max-lag 1. "+acks)
	case e.isCluster():
		clusterOverlap(e, r, acks)
	default:
		r.warn("a primary that is cut off with its leader goes on to confirm it while another is elected: two lead until it is demoted, unless the program uses WithReplicaAcks",
			"CONFIG SET min-replicas-to-write 1 and min-replicas-max-lag 1 on every server that may become the primary. "+acks)
	}
}

// clusterOverlap: a primary of a Cluster that is cut off from most of the others may
// notice that half a cluster-node-timeout later than they replace it.
func clusterOverlap(e *target, r *Result, acks string) {
	timeout, err := e.nodeTimeout()
	both := timeout/2 - 500*time.Millisecond - e.margin()
	switch {
	case err != nil:
		r.unknown("for how long two may lead through a partition", err, "see that cluster-node-timeout is 3000 or less. "+acks)
	case both > 0:
		r.warn(fmt.Sprintf("with a cluster-node-timeout of %v two may lead for up to %v, when a primary is cut off with its leader", timeout, both), "lower cluster-node-timeout. "+acks)
	default:
		r.note("a primary that is cut off refuses writes before another leader is elected (cluster-node-timeout %v)", timeout)
	}
}

// nodeTimeout is after how long without an answer the nodes of a Cluster replace one.
func (e *target) nodeTimeout() (time.Duration, error) {
	text, err := e.setting("cluster-node-timeout")
	if err != nil {
		return 0, err
	}
	milliseconds, err := strconv.ParseInt(text, 10, 64)
	return time.Duration(milliseconds) * time.Millisecond, err
}

// keys looks whether something else is under a key of the election. It asks as an election does, since its user may
// have no other commands.
func keys(ctx context.Context, e *target, r *Result) {
	const remedy = "look what it is and delete it, or choose another --key: the election overwrites nothing"
	for _, under := range []struct {
		key    string
		status Status // if something else is there
		err    error
	}{
		{e.names.Lock, Fail, e.inspectErr}, // which is of the record as well
		{e.names.History, Warn, e.node.XRevRangeN(ctx, e.names.History, "+", "-", 1).Err()},
		{e.names.Candidates, Warn, e.node.ZCard(ctx, e.names.Candidates).Err()},
		{e.Config.RedisInfoKeyName, Warn, e.retractErr},
	} {
		mistake, ok := errors.AsType[*leaderelection.ConfigurationError](under.err)
		switch err := under.err; {
		case err == nil:
		case ok && !isRefusal(err):
			r.add(under.status, mistake.Problem, mistake.Remedy)
		case strings.HasPrefix(err.Error(), "WRONGTYPE"):
			r.add(under.status, fmt.Sprintf("%q holds something else", under.key), remedy)
		default:
			r.unknown(fmt.Sprintf("what is under %q", under.key), err, "see the check of permissions")
		}
	}
	holder(e, r)
	if r.Status == OK {
		r.note("each is of its type, or not there yet")
	}
}

// holder looks at who holds the lock without being of this library (F35).
func holder(e *target, r *Result) {
	leader := e.inspection.Leader
	if e.inspectErr != nil || leader == nil || leader.Term != 0 {
		return
	}
	if e.inspection.Remaining < 0 {
		r.fail(fmt.Sprintf("%q is held by %q, without an expiry, and not by this library: nobody is ever elected", e.names.Lock, leader.InstanceID),
			fmt.Sprintf("once you are sure that what took it has ended, DEL %s", e.names.Lock))
		return
	}
	r.warn(fmt.Sprintf("%q is held by %q, which does not use this library; it is honoured for another %v", e.names.Lock, leader.InstanceID, short(e.inspection.Remaining)), "nothing, if that is an older version of your program; else choose another --key")
}
