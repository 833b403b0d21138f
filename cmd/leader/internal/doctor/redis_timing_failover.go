package doctor

import (
	"time"

	"example.com/leaderelection/cmd/leader/internal/instance"
)

// promotionTime is how long Redis takes to replace a primary that it has found to be down. The
// estimates below match the slowest failovers in bench/README.md.
const promotionTime = 2 * time.Second

func sentinelFailoverTime(downAfter time.Duration) time.Duration { return downAfter + promotionTime }

// clusterFailoverTime allows for the wait until the next ping, which is up to half of the timeout.
func clusterFailoverTime(nodeTimeout time.Duration) time.Duration {
	return nodeTimeout + nodeTimeout/2 + promotionTime
}

// noteFailoverTime reports a timeout that makes a failover outlast the lease. That is no reason for a
// warning, because with a shorter timeout, any client's slow command can cause a failover.
func (t *redisTarget) noteFailoverTime(r *Result, setting string, timeout, failover time.Duration) {
	ttl := t.Config.LockTTL
	margin := instance.NewLease(ttl, 0).Margin() // that of "leader run", which exceeds the library's
	if failover > ttl-margin-t.heartbeat() {
		r.note("%s is %v, so replacing a crashed primary takes about %v, and leaders with a TTL of %v can lose their leases "+
			"(if yours have another TTL, pass it to the doctor with --ttl; see docs/reference/settings.md#surviving-an-outage)",
			setting, timeout, failover, ttl)
	}
}
