package doctor

import (
	"time"

	"example.com/leaderelection/cmd/leader/internal/instance"
)

// promotionTime is how long Redis takes to replace a primary that it has found to be down. The
// estimates below match the slowest failovers in bench/README.md.
const promotionTime = 2 * time.Second

func sentinelFailoverTime(downAfter time.Duration) time.Duration { return downAfter + promotionTime }

// clusterFailoverTime estimates how long a Redis Cluster takes to replace a crashed primary. The
// node timeout starts only with the next ping to that primary, which can be up to half a node
// timeout after the crash.
func clusterFailoverTime(nodeTimeout time.Duration) time.Duration {
	return nodeTimeout + nodeTimeout/2 + promotionTime
}

// noteFailoverTime adds a note to r if a Redis failover takes so long that a leader can lose its
// lease. setting and timeout are the name and the value of the Redis setting that determines that
// time. It is only a note, because a shorter timeout has its own risk: any client's slow command
// can then cause a failover.
func (t *redisTarget) noteFailoverTime(r *Result, setting string, timeout, failover time.Duration) {
	ttl := t.Config.LockTTL
	// Use the safety margin of "leader run", which is larger than the library's.
	margin := instance.NewLease(ttl, 0).Margin()
	if failover > ttl-margin-t.heartbeat() {
		r.note("%s is %v, so replacing a crashed primary takes about %v, and leaders with a TTL of %v can lose their leases "+
			"(if yours have another TTL, pass it to the doctor with --ttl; see docs/reference/settings.md#surviving-an-outage)",
			setting, timeout, failover, ttl)
	}
}
