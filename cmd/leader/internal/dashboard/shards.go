package dashboard

import "example.com/leaderelection/cmd/leader/internal/report"

// judgeGroups updates the condition of each group from the latest state of its shards. It runs once
// per message instead of once per change, because a group can have thousands of shards. The caller
// must hold h.mu.
func (h *hub) judgeGroups() {
	type group struct {
		name   string
		shards int // a shard with another number is left over from an earlier configuration
	}
	led, failing := map[group]int{}, map[group]int{}
	for _, e := range h.elections {
		of := group{e.last.ShardOf, e.last.Shards}
		if e.last.Leader != "" {
			led[of]++
		}
		if e.last.Failing {
			failing[of]++
		}
	}
	for _, e := range h.elections {
		var condition report.Condition
		if g := (group{e.name, e.last.Shards}); e.last.HasShards() {
			condition = report.ShardsCondition(g.name, g.shards, led[g], failing[g])
		}
		if condition != e.shardsCondition {
			e.shardsCondition = condition
			e.pollNow()
		}
	}
}
