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

// checkEviction checks whether Redis can evict a lease when it runs out of memory.
//
// An eviction is safe only if INFO reports the number of evicted keys. From that number, a
// candidate that finds no lease can tell that one may have been evicted, and waits for one TTL (a
// quarantine) before it is elected. Meanwhile, the leader's next renewal restores the lease (F15 in
// docs/design/failures.md).
func checkEviction(ctx context.Context, t *target, r *Result) {
	policy, limited := t.info["maxmemory_policy"], r.number(t.info["maxmemory"]) > 0
	const remedy = "run CONFIG SET maxmemory-policy noeviction, or use a dedicated Redis for elections"
	mayEvict := limited && policy != "noeviction"
	if mayEvict && checkActiveEviction(ctx, t, r) {
		return
	}
	switch {
	case !limited:
		r.note("maxmemory is not set, so nothing is evicted")
	case policy == "noeviction" && r.number(t.info["used_memory"]) >= r.number(t.info["maxmemory"])/100*95: // a full Redis hovers just below the limit
		t.full = cause{
			why: fmt.Sprintf("Redis is full: it uses %s of %s (maxmemory). Elections keep working, but other programs' writes fail (OOM). Candidates may be missing from the member list, but can still take over", t.info["used_memory_human"], t.info["maxmemory_human"]),
			do:  "raise maxmemory, or delete other programs' data. Keep the noeviction policy",
		}
		r.addCause(Warn, t.full)
	case policy == "noeviction":
		r.note("the policy is %s, so nothing is evicted, and elections keep working when maxmemory is reached", policy)
	case strings.HasPrefix(policy, "allkeys-"):
		r.warn(policy+" can evict any key when maxmemory is reached, including the three keys that hold a lease", remedy)
	case policy == "volatile-ttl":
		r.warn(policy+" evicts the keys closest to expiry when maxmemory is reached, so the lock key is evicted first", remedy)
	default:
		r.warn(policy+" can evict any key with an expiry when maxmemory is reached, including a lease", remedy)
	}
	evicted, ok := t.info["evicted_keys"]
	switch {
	case mayEvict && !ok:
		r.fail("INFO does not report evictions, so an evicted lease could be granted to a second instance", remedy)
	case ok && evicted != "0":
		after := "no action needed: Redis no longer evicts keys, and the count resets at its next restart"
		if mayEvict {
			after = remedy
		}
		r.warn(evicted+" keys were evicted since Redis started. A lease may have been among them, so the first election waits for one TTL", after)
	}
}

// checkActiveEviction reports whether Redis is evicting keys right now, and if so marks r as
// failed. It compares the current number of evicted keys with the number in e.info. The two samples
// are about a second apart, because checkRoundTrip has run since e.info was fetched.
func checkActiveEviction(ctx context.Context, t *target, r *Result) bool {
	stats := parseInfo(t.node.Info(ctx, "stats").Val())
	more := r.number(stats["evicted_keys"]) - r.number(t.info["evicted_keys"])
	t.evicting = more > 0
	if t.evicting {
		r.addCause(Fail, cause{
			fmt.Sprintf("Redis is evicting keys right now: %d keys in %s (%s, %s). Each time it evicts the election's keys, the wait for a new leader starts over",
				more, text.Duration(time.Since(t.infoAt)), t.info["maxmemory_policy"], t.info["maxmemory_human"]),
			"use a dedicated Redis for elections, or run:\nCONFIG SET maxmemory-policy noeviction",
			"a candidate can be elected within one TTL. Note that with noeviction, other programs' writes fail while Redis is full",
		})
	}
	return t.evicting
}

// checkPersistence records in r what a Redis restart would lose. Leases do not need persistence,
// because candidates detect the data loss and then wait until any lost lease would have expired.
func checkPersistence(_ context.Context, t *target, r *Result) {
	restartCost := fmt.Sprintf("after a restart the current leader keeps its lease, but electing a new leader takes one TTL (%v)", t.Config.LockTTL)
	snapshots, err := t.setting("save")
	switch {
	case t.info["rdb_last_bgsave_status"] == "err", t.info["aof_last_write_status"] == "err":
		r.warn("Redis's last write to disk failed", "check whether the disk is full; if not, check the Redis log for the cause")
	case t.info["aof_enabled"] == "1":
		r.note("AOF is on, so a restart loses at most the last second of writes; %s", restartCost)
	case err != nil:
		r.note("AOF is off; %s, and the election history is lost unless snapshots are enabled", restartCost)
		r.unknown("whether snapshots are enabled", err, fmt.Sprintf("check the save directive in redis.conf, or run ACL SETUSER %s +config|get", t.user()))
	case snapshots == "":
		r.note("persistence is off, so a restart loses the election history; %s; term numbers still increase", restartCost)
	default:
		r.note("snapshots are on (save %s), so a restart loses the writes since the last one; %s", snapshots, restartCost)
	}
}

// checkReplication checks whether a Redis failover can result in two leaders. If a network
// partition isolates the leader together with the old primary, that primary can keep confirming the
// leader's renewals, while the rest of the network promotes a replica and elects a second leader.
// docs/stores/redis.md explains how long that can last (F14 in docs/design/failures.md).
func checkReplication(_ context.Context, t *target, r *Result) {
	if t.info["role"] == "slave" {
		r.note("this server is a replica; see the topology check")
		return
	}
	replicas := r.number(t.info["connected_slaves"])
	text, err := t.setting("min-replicas-to-write")
	needed := r.number(text)
	if good := r.number(cmp.Or(t.info["min_slaves_good_slaves"], t.info["connected_slaves"])); good < needed {
		r.fail(fmt.Sprintf("min-replicas-to-write is %d, but the number of healthy replicas is %d, so Redis refuses writes (NOREPLICAS) and no leader can be elected", needed, good), "start the missing replicas")
	}
	if replicas == 0 {
		r.note("there are no replicas, so no failover can lose data, but no new leader can be elected while Redis is down")
		return
	}
	r.note("%d replica(s)", replicas)
	const acks = "WithReplicaAcks(n) prevents two leaders; set n to the number of replicas minus 1, and at least 1"
	switch lag := r.number(t.settings["min-replicas-max-lag"]); {
	case err != nil:
		r.unknown("min-replicas-to-write", err, fmt.Sprintf("check the setting in redis.conf, or run ACL SETUSER %s +config|get. %s", t.user(), acks))
	case needed > 0 && lag == 1:
		r.note("a partitioned primary stops accepting writes within 3s (min-replicas-to-write)")
	case needed > 0 && lag > 0:
		r.warn(fmt.Sprintf("if a network partition cuts the leader and the primary off from the other servers, the primary keeps accepting writes for up to %ds (min-replicas-max-lag). There can be two leaders for that long, minus the failover time and the safety margin", lag+2), "run CONFIG SET min-replicas-max-lag 1. "+acks)
	case t.isCluster():
		checkClusterOverlap(t, r, acks)
	default:
		r.warn("if a network partition cuts the leader and the primary off from the other servers, the leader keeps renewing its lease while the other side elects a new leader. Without WithReplicaAcks, there are two leaders until that primary is demoted",
			"run CONFIG SET min-replicas-to-write 1 and min-replicas-max-lag 1 on every server that may become the primary. "+acks)
	}
}

// checkClusterOverlap reports how long two leaders can overlap in a Redis Cluster. A primary that
// is partitioned from the majority can keep accepting writes for half a cluster-node-timeout after
// the majority has replaced it.
func checkClusterOverlap(t *target, r *Result, acks string) {
	timeout, err := t.nodeTimeout()
	overlap := timeout/2 - 500*time.Millisecond - t.margin()
	switch {
	case err != nil:
		r.unknown("how long there can be two leaders during a partition", err, "make sure that cluster-node-timeout is 3000 or less. "+acks)
	case overlap > 0:
		r.warn(fmt.Sprintf("with a cluster-node-timeout of %v, there can be two leaders for up to %v if a network partition isolates the leader and the primary", timeout, overlap), "lower cluster-node-timeout. "+acks)
	default:
		r.note("a partitioned primary stops accepting writes before a new leader is elected (cluster-node-timeout %v)", timeout)
	}
}

// nodeTimeout returns cluster-node-timeout, the time after which a Redis Cluster replaces an
// unresponsive node.
func (t *target) nodeTimeout() (time.Duration, error) {
	text, err := t.setting("cluster-node-timeout")
	if err != nil {
		return 0, err
	}
	milliseconds, err := strconv.ParseInt(text, 10, 64)
	return time.Duration(milliseconds) * time.Millisecond, err
}

// checkKeys checks whether any of the election's keys holds unrelated data. It uses only commands
// that an election uses, because the user may not be allowed to run any others.
func checkKeys(ctx context.Context, t *target, r *Result) {
	const remedy = "inspect the key and delete it, or choose another --key: an election never overwrites unrelated data"
	for _, entry := range []struct {
		key    string
		status Status // reported if the key holds unrelated data
		err    error
	}{
		{t.names.Lock, Fail, t.inspectErr}, // this error also covers the record key
		{t.names.History, Warn, t.node.XRevRangeN(ctx, t.names.History, "+", "-", 1).Err()},
		{t.names.Candidates, Warn, t.node.ZCard(ctx, t.names.Candidates).Err()},
		{t.Config.RedisInfoKeyName, Warn, t.retractErr},
	} {
		configErr, ok := errors.AsType[*leaderelection.ConfigurationError](entry.err)
		switch err := entry.err; {
		case err == nil:
		case ok && !isDenied(err):
			r.add(entry.status, configErr.Problem, configErr.Remedy)
		case strings.HasPrefix(err.Error(), "WRONGTYPE"):
			r.add(entry.status, fmt.Sprintf("key %q holds a value of the wrong type", entry.key), remedy)
		default:
			r.unknown(fmt.Sprintf("what key %q holds", entry.key), err, "see the permissions check")
		}
	}
	checkForeignLock(t, r)
	if r.Status == OK {
		r.note("every key has the expected type or does not exist yet")
	}
}

// checkForeignLock reports a lock that is held by a program that does not use this library (F35 in
// docs/design/failures.md).
func checkForeignLock(t *target, r *Result) {
	leader := t.inspection.Leader
	if t.inspectErr != nil || leader == nil || leader.Term != 0 {
		return
	}
	if t.inspection.Remaining < 0 {
		r.fail(fmt.Sprintf("%q is held by %q, which does not use this library, and the lock has no expiry, so no leader can ever be elected", t.names.Lock, leader.InstanceID),
			fmt.Sprintf("once you are sure that the program holding the lock has exited, run DEL %s", t.names.Lock))
		return
	}
	r.warn(fmt.Sprintf("%q is held by %q, which does not use this library; candidates wait for that lock, which expires in %v", t.names.Lock, leader.InstanceID, roundDuration(t.inspection.Remaining)), "no action needed if the holder is an older version of your program; otherwise choose another --key")
}
