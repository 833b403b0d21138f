package sharding

import (
	"context"
	"maps"
	"slices"
	"time"

	"example.com/leaderelection/contract"
)

// This file gives every shard a leader while one member is healthy, with one rule: when a shard's
// first candidate (the member that bids first, normally the owner) changes, every member checks
// that the shard has a leader, and bids for the shard itself if it stays vacant.
//
// A first candidate always bids, and is replaced if it is dead. A shard can therefore stay vacant
// only if its first candidate keeps changing, as it does when restarts add dead members as fast as
// roll calls remove them. (A roll call is a request that every member must answer to stay in the
// group; see monitor.go.) The rule needs no balancer and no agreement between the members, and
// costs nothing while the members stay the same.

// takeover is what a member knows about a shard whose first candidate has changed. The member
// forgets it once the shard has had a leader.
type takeover struct {
	term        int64     // as of the last read
	vacantSince time.Time // zero unless the last read found the shard vacant
	overdue     bool      // the member bids for the shard, as a rescuer
}

// expectTakeovers records the shards that have another first candidate in next than in the current
// duties. m.mu must be held.
func (m *member) expectTakeovers(next duties) {
	for shard := range min(len(m.duties.firsts), len(next.firsts)) {
		if _, ok := m.takeovers[shard]; !ok && m.duties.firsts[shard] != next.firsts[shard] {
			m.takeovers[shard] = takeover{}
		}
	}
}

// checkTakeovers reads the shards in m.takeovers once per beat (2s by default), until ctx is
// canceled. It reads one at a time, because all members read the same shards, and in random order,
// so that they rescue different ones.
func (m *member) checkTakeovers(ctx context.Context) {
	for sleep(ctx, m.beat()) {
		m.mu.Lock()
		shards := slices.Collect(maps.Keys(m.takeovers))
		m.mu.Unlock()
		for _, shard := range shards {
			state, err := m.store.read(ctx, Key(m.name(), shard))
			if ctx.Err() != nil {
				return
			}
			if err == nil {
				m.updateTakeover(shard, state, time.Now())
			}
		}
	}
}

// updateTakeover records the state of a shard in m.takeovers. The member's candidacy starts or ends
// only after the next response from the group's election.
func (m *member) updateTakeover(shard int, state contract.State, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, v := m.takeovers[shard], m.view
	isLed := state.Leader != nil && slices.Contains(v.lineup.live, state.Leader.InstanceID)
	// A new term number also shows that the shard has had a leader. If the work fails immediately,
	// its terms are so short that a read rarely finds a leader.
	wasLed := state.Leader == nil && t.term != 0 && state.Term != t.term
	switch {
	case isLed || wasLed || state.Pause != nil:
		delete(m.takeovers, shard)
		return
	case state.Leader != nil || state.Verdict == contract.Quarantined:
		t.vacantSince = time.Time{}
	case t.vacantSince.IsZero():
		t.vacantSince = now
	case now.Sub(latest(t.vacantSince, v.recovered)) >= v.headStart+m.shardRetry():
		t.overdue = true // both candidates have had their turn
	}
	t.term = state.Term
	m.takeovers[shard] = t
}
