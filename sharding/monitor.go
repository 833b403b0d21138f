package sharding

import (
	"context"
	"slices"
	"time"

	"example.com/leaderelection/contract"
)

// monitor detects dead members and removes them from the group, until ctx is canceled. Normally
// only two members bid for each shard (see lineup.candidates), so if both die, the shard gets new
// candidates only once their deaths are detected. Every member runs monitor, because the balancer,
// which is the member that assigns the shards, may have died too.
//
// Members send no heartbeats, because every write to the group's record conflicts with the
// balancer's renewal of its lease. Instead, each member watches the shard leases of one other
// member, its neighbor. If the neighbor is late with a renewal or does not lead its shard, monitor
// starts a roll call: a request that every member answers with its next bid. A member that does not
// answer is first replaced as a candidate, and later removed (see timeouts).
//
// Errors are ignored here, because the elections log them and the next round follows soon.
func (m *member) monitor(ctx context.Context) {
	// The monitor keeps reading the same shard while that shard is healthy, because a store without
	// a clock reveals a missed renewal only to a reader that has seen the previous one.
	suspicions := 0
	for wait := m.beat(); sleep(ctx, wait); {
		wait = m.beat()
		m.mu.Lock()
		v, duties, confirmed := m.view, m.duties, m.isConfirmed(time.Now())
		m.mu.Unlock()
		if !confirmed || !v.settled {
			continue
		}
		m.removeDead(ctx, v)
		if slices.ContainsFunc(v.state.Sharded.Details, contract.Member.IsOnProbation) {
			// A member that joined during a possible crash loop is on probation, and normally leads
			// no shards. It has no lease to watch, so only a roll call can show that it has died.
			m.suspect(ctx)
		}
		if duties.neighbor == "" {
			continue
		}
		state, err := m.store.read(ctx, Key(m.name(), duties.neighborShards[suspicions%len(duties.neighborShards)]))
		switch left := m.untilOverdue(state, duties.neighbor); {
		case err != nil:
		case left > 0:
			wait = min(wait, left+m.beat()/16)
		case m.suspect(ctx):
			suspicions++
		}
	}
}

// untilOverdue returns the time until the member id is half a heartbeat late with the renewal of a
// shard's lease, or until only a third of the lease is left if that comes first. It returns 0 if
// that member does not lead the shard. Reacting this early lets the roll call finish by the time
// the lease expires.
func (g group) untilOverdue(state contract.State, id string) time.Duration {
	if state.Leader == nil || state.Leader.InstanceID != id {
		return 0
	}
	return state.Remaining - max(state.TTL-g.config.HeartbeatInterval*3/2, state.TTL/3)
}

// suspect starts a roll call unless there has been one recently, and reports whether it did. The
// request carries the number of the next roll call, so the store ignores it if another member has
// already started that roll call.
func (m *member) suspect(ctx context.Context) bool {
	v := m.currentView()
	return time.Since(v.rollCall) >= v.dead && m.submit(ctx, contract.AdminRequest{Kind: contract.RequestRollCall, RollCall: v.state.Sharded.RollCalls + 1}) == nil
}

// removeDead removes the members that have not answered a roll call in time.
func (m *member) removeDead(ctx context.Context, v *view) {
	for id := range v.called {
		if v.isSilentFor(id, v.dead) && m.submit(ctx, contract.AdminRequest{Kind: contract.RequestRemoveMember, Member: id, Crashed: true}) != nil {
			return
		}
	}
}
