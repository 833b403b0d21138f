package sharding

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
)

// balancer keeps the plan up to date for one term of the group's election. It moves no shards
// itself: owners claim theirs.
type balancer struct {
	*member
	term     int64
	outdated time.Time // since when the plan has needed a change; zero if it does not
	called   time.Time // when this balancer last started a roll call
}

// balance is the work of the group's election. It resigns if its requests keep failing although its
// lease is renewed, because another member may do better.
func (m *member) balance(ctx context.Context) error {
	// The view may still show the previous term, if a later request was answered before the bid.
	term, _ := leaderelection.TermFromContext(ctx)
	b := balancer{member: m, term: term}
	var polling sync.WaitGroup
	defer polling.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	polling.Go(func() { m.poll(ctx) })
	for succeeded := time.Now(); time.Since(succeeded) < 3*m.config.LockTTL; {
		if b.round(ctx) == nil {
			succeeded = time.Now()
		}
		if !sleep(ctx, m.beat()/8) {
			break
		}
	}
	return nil
}

// poll reads the group's record more often than the lease is renewed, to notice newcomers sooner.
func (m *member) poll(ctx context.Context) {
	for sleep(ctx, m.beat()/4) {
		sent := time.Now()
		if state, err := m.store.read(ctx, m.name()); err == nil {
			m.observe(state, sent)
		}
	}
}

// round takes the next step toward an up-to-date plan, if one is needed.
func (b *balancer) round(ctx context.Context) error {
	v := b.currentView()
	if _, called := v.called[b.self()]; called || v.members[b.self()].Report != b.report() {
		// Other members check in with their bids, but a leader does not bid.
		return b.order(ctx, contract.Order{Kind: contract.OrderCheckIn, Member: b.self(), Report: b.report()})
	}
	if v.isMixed() {
		return b.handOverToLegacy(ctx, v)
	}
	members := v.plannable()
	hasNewcomer := slices.ContainsFunc(members, func(id string) bool { return !v.members[id].Planned })
	if !hasNewcomer && slices.Equal(members, v.lineup.plan.Members) {
		b.outdated = time.Time{}
		return b.checkFailingMembers(ctx, v)
	}
	now := time.Now()
	if b.outdated.IsZero() {
		b.outdated = now
	}
	// Instances that keep arriving must not delay the plan indefinitely.
	canWait := now.Sub(b.outdated) < b.config.LockTTL
	switch {
	case len(v.called) > 0 || v.isRebuilding():
		return nil // it is not known yet which members are alive
	case canWait && !v.hasPlannedMember() && now.Sub(v.arrival) < b.startWindow():
		return nil // after a cold start, the first instance must not get all shards
	case canWait && hasNewcomer && (b.called.Before(b.outdated) || now.Sub(b.called) > v.headStart) && v.hasPlannedMember():
		// A newcomer may be the next start of a crash loop. The roll call reveals the previous crash
		// sooner than the expiry of its leases would.
		b.called = now
		return b.callRoll(ctx, v)
	}
	next := rebalance(b.survey(ctx, v), members)
	err := b.order(ctx, contract.Order{Kind: contract.OrderPlan, Term: b.term, Plan: &next})
	if err == nil {
		b.outdated = time.Time{}
	}
	return err
}

// checkFailingMembers starts a roll call once per probation while a member reports failing work.
// Such a member may lead no shard, so no monitor would notice its death, and the plan would keep
// its share of the shards for it.
func (b *balancer) checkFailingMembers(ctx context.Context, v *view) error {
	if len(v.lineup.failing) == 0 || time.Since(v.rollCall) < b.probation() {
		return nil
	}
	return b.callRoll(ctx, v)
}

// plannable returns the sorted members that should own shards. Members on probation own none unless
// all members are on probation.
func (v *view) plannable() []string {
	current := slices.DeleteFunc(slices.Sorted(maps.Keys(v.members)), func(id string) bool { return isLegacy(v.members[id]) })
	proven := slices.DeleteFunc(slices.Clone(current), func(id string) bool { return v.isOnProbation(v.members[id]) })
	if len(proven) == 0 {
		return current
	}
	return proven
}

// survey returns the member that has each shard, or is about to get it. It reads the shards,
// because their leaders may have little to do with the previous plan after a pause or an upgrade. A
// shard that cannot be read at worst moves needlessly.
func (b *balancer) survey(ctx context.Context, v *view) []holder {
	holders, lineup := make([]holder, b.shards), v.lineup
	lineup.failing = nil // a failure is temporary, and must not move other shards to make up for it
	for shard := range holders {
		holders[shard].id, _ = lineup.candidates(shard)
	}
	ctx, cancel := context.WithTimeout(ctx, b.config.LockTTL/2)
	defer cancel()
	var reading sync.WaitGroup
	for first := range surveyReads {
		reading.Go(func() {
			for shard := first; shard < b.shards; shard += surveyReads {
				state, err := b.store.read(ctx, Key(b.name(), shard))
				if err != nil {
					return
				}
				if id := nextLeader(state); slices.Contains(lineup.trusted, id) && !isFailing(v.lineup.failing[holders[shard].id], shard) {
					holders[shard] = holder{id: id, isWorking: state.Leader != nil && state.Leader.InstanceID == id}
				}
			}
		})
	}
	reading.Wait()
	return holders
}

// nextLeader returns the named successor of a shard if there is one, and otherwise its leader.
func nextLeader(state contract.State) string {
	switch {
	case state.Leader == nil:
		return state.Heir
	case state.Asked != nil:
		return cmp.Or(state.Asked.To, state.Leader.InstanceID)
	default:
		return state.Leader.InstanceID
	}
}

// handOverToLegacy makes a member that runs v0.3.0 the balancer. Such members do not claim shards,
// so only their own kind of balancer can give them any.
func (b *balancer) handOverToLegacy(ctx context.Context, v *view) error {
	err := b.order(ctx, contract.Order{Kind: contract.OrderStepDown, By: hooks.Balancer, To: slices.Min(v.legacyMembers()), Term: b.term})
	b.suspect(ctx) // that member may be dead
	return err
}
