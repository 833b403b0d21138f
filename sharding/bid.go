package sharding

import (
	"context"
	"fmt"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
)

// turn returns the earliest time at which the seat may bid. ok is false if it must wait for a new
// view. member.mu must be held.
func (s *seat) turn(now time.Time) (at time.Time, ok bool) {
	m, v := s.member, s.member.view
	switch role := s.role(); {
	case role == notCandidate || !m.isConfirmed(now):
		return time.Time{}, false
	case role == firstCandidate:
		return s.notBefore, true
	case now.Sub(v.received) > v.outage:
		return time.Time{}, false
	}
	// The first candidate may not have read the lineup yet, or may still be reconnecting after an
	// outage. The offset spreads the bids of all seats over the retry interval.
	offset := max(0, m.shardRetry()-m.config.RetryInterval) / time.Duration(m.shards) * time.Duration(s.shard)
	// After a move, the owner may have too many bids queued to use its reservation. Taking the shard
	// back would only make it repeat the move.
	return latest(s.notBefore, s.movedAway.Add(v.dead), s.started.Add(v.headStart+offset), v.recovered.Add(v.headStart+offset)), true
}

// awaitTurn implements hooks.Group.AwaitTurn. It also waits for a bid slot, so that the time in
// that queue does not count toward the bid's timeout.
func (s *seat) awaitTurn(ctx context.Context) error {
	m := s.member
	for ctx.Err() == nil {
		now := time.Now()
		m.mu.Lock()
		s.freeSlot()
		at, ok := s.turn(now)
		updated, isFirst := m.updated, s.role() == firstCandidate
		m.mu.Unlock()
		if ok && !at.After(now) {
			err := m.store.takeBidSlot(ctx, isFirst)
			m.mu.Lock()
			s.hasSlot = err == nil
			m.mu.Unlock()
			return err
		}
		var due <-chan time.Time
		if ok {
			due = time.After(at.Sub(now))
		}
		select {
		case <-due:
		case <-updated:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// freeSlot frees the slot of a bid that the election did not send. member.mu must be held.
func (s *seat) freeSlot() {
	if s.hasSlot {
		s.hasSlot = false
		<-s.member.store.bids
	}
}

// errLateGrant is the result of a bid that was granted after the seat's turn had ended. It counts
// as a timeout, because the usual cause is a store that was frozen while the bid was in flight.
var errLateGrant = fmt.Errorf("the bid was granted after this instance's turn had ended: %w", context.DeadlineExceeded)

// Acquire sends a bid, and gives the lease back if the seat may no longer take it.
func (s *seat) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	m := s.member
	m.mu.Lock()
	bid = s.prepare(bid)
	if s.hasSlot {
		s.hasSlot = false
		defer func() { <-m.store.bids }()
	}
	m.mu.Unlock()
	state, err := s.Store.Acquire(ctx, bid)
	if err != nil || s.accept(ctx, state) {
		return state, err
	}
	// The election withdraws the bid too, but may first be waiting for its next turn.
	_ = s.Store.Release(ctx, contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim}, contract.End{Reason: contract.ReasonUnused})
	return contract.State{}, errLateGrant
}

// accept records the response to a bid. It returns false for a grant that must not be used.
func (s *seat) accept(ctx context.Context, state contract.State) bool {
	m, now := s.member, time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	s.unanswered = time.Time{}
	if m.contacted.IsZero() {
		m.contacted = now
	}
	if state.Verdict != contract.Granted {
		s.refused(state, now)
		s.claim(context.WithoutCancel(ctx))
		return true
	}
	if at, ok := s.turn(now); !ok || at.After(now) {
		return false
	}
	s.renewed, s.rival = now, rival{term: state.Term}
	return true
}

// prepare completes a bid that is about to be sent. member.mu must be held.
func (s *seat) prepare(bid contract.Bid) contract.Bid {
	m := s.member
	if s.unanswered.IsZero() {
		s.unanswered = time.Now()
	}
	// Both candidates wait for the end of a pause or a quarantine. The priority makes the store
	// reserve the lease for the first.
	if s.role() == firstCandidate && !m.mixed {
		bid.Priority = 1
	}
	// A candidate detects data loss by the terms it has seen, but this seat may be new. By now every
	// shard has had a term, so a missing record must start a quarantine (F11 in
	// docs/design/failures.md).
	if !m.contacted.IsZero() && s.started.Sub(m.contacted) > m.config.LockTTL {
		bid.SeenTerm = max(bid.SeenTerm, 1)
	}
	return bid
}

// rival is another instance's term, as last reported to a bid.
type rival struct {
	term    int64
	noticed time.Time     // when the term was first seen; zero if it predates the candidacy
	age     time.Duration // how long the term had lasted
	movable bool          // its leader can be asked to step down, and has not been asked yet
}

// refused records the response to a refused bid. member.mu must be held.
func (s *seat) refused(state contract.State, now time.Time) {
	m := s.member
	if state.Leader == nil {
		s.rival.movable = false
		// The store ignores priorities after repeated backoffs, so give way explicitly.
		if s.role() != firstCandidate && now.Before(s.health.avoidUntil) && state.Remaining > 0 {
			s.notBefore = now.Add(min(state.Remaining, m.config.LockTTL) + m.beat()/2)
		}
		return
	}
	if s.rival.term != 0 && s.rival.term != state.Term {
		s.rival.noticed = now
	}
	s.rival.term, s.rival.age = state.Term, state.Now.Sub(state.Leader.StartedAt)
	s.rival.movable = state.Leader.InstanceID != m.self() && state.Asked == nil && state.Pause == nil
}

// claim asks the shard's leader to step down if this member is the owner. member.mu must be held.
func (s *seat) claim(ctx context.Context) {
	m, v := s.member, s.member.view
	if owner, _ := v.lineup.plan.assigned(s.shard); owner != m.self() || !s.rival.movable || s.role() != firstCandidate {
		return
	}
	// A term that is newer than the view may be the result of a newer plan.
	if !v.sent.After(s.rival.noticed) || !v.allowsMoves() || !s.health.mayClaim(s.rival.age, time.Now(), m.group) {
		return
	}
	s.rival.movable, s.health.claimed = false, true
	order := contract.Order{Kind: contract.OrderStepDown, By: hooks.Balancer, To: m.self(), Term: s.rival.term}
	go func() {
		if _, err := m.store.steer(ctx, Key(m.name(), s.shard), order); err != nil {
			m.mu.Lock()
			defer m.mu.Unlock()
			s.rival.movable = s.rival.term == order.Term // retry with the next view
		}
	}()
}
