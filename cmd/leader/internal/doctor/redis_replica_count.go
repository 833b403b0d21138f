package doctor

import (
	"context"
	"fmt"
	"strconv"
)

// checkReplicaCount reports whether INFO, when a script calls it, shows fewer replicas than must
// acknowledge a lease (t.acks), although enough replicas answer WAIT. If so, it records a failure
// in r. On a new primary, the election's script restarts the quarantine until INFO shows enough
// replicas (see ALONE in swap.lua), so no leader would ever be elected.
func (t *redisTarget) checkReplicaCount(ctx context.Context, r *Result) (isUnderstated bool) {
	// WAIT runs before and after INFO, so that a replica which comes or goes causes no false alarm.
	before := t.node.Wait(ctx, 0, 0).Val()
	if before < t.acks {
		return false
	}
	text, _ := t.node.Eval(ctx, infoScript, []string{t.names.Lock}, "replication").Text()
	acknowledging := min(before, t.node.Wait(ctx, 0, 0).Val())
	info := parseInfo(text)
	reported, err := strconv.ParseInt(info["connected_slaves"], 10, 64)
	ruleApplies := err == nil && info["master_replid"] != ""
	if !ruleApplies || reported >= t.acks || acknowledging < t.acks {
		return false
	}
	r.addProblem(Fail, obstacle, cause{
		why: fmt.Sprintf("%d replica(s) answer WAIT, but INFO gives scripts connected_slaves:%d, so instances with WithReplicaAcks %d "+
			"elect no leader in a new election or after a failover", acknowledging, reported, t.acks),
		do: "ask the provider whether INFO can report the replicas. Otherwise move the elections to another server or store",
	})
	return true
}
