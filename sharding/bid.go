package sharding

import (
	"context"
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
	case now.Sub(v.received) > v.outage || m.room() <= 0:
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
		s.setLeading(false)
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
	err = s.Store.Release(ctx, contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim}, contract.End{Reason: contract.ReasonUnused})
	return contract.State{Verdict: contract.Reserved, Term: state.Term, TTL: state.TTL, Now: state.Now}, err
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
	s.setLeading(true)
	return true
}

// prepare completes a bid that is about to be sent. member.mu must be held.
func (s *seat) prepare(bid contract.Bid) contract.Bid {
	m := s.member
	if s.unanswered.IsZero() {
		s.unanswered = time.Now()
	}
	bid.Priority = s.priority(time.Now())
	// A candidate detects data loss by the terms it has seen, but this seat may be new. By now every
	// shard has had a term, so a missing record must start a quarantine (F11 in
	// docs/design/failures.md).
	if !m.contacted.IsZero() && s.started.Sub(m.contacted) > m.config.LockTTL {
		bid.SeenTerm = max(bid.SeenTerm, 1)
	}
	return bid
}

// priority makes the store reserve a free lease for the first candidate, for example when both
// candidates wait for the end of a pause. member.mu must be held.
func (s *seat) priority(now time.Time) int {
	if s.role() == firstCandidate && !s.member.mixed && !s.backoff.isActive(now) {
		return 1
	}
	return 0
}

// rival is another instance's term, as last reported to a bid.
type rival struct {
	term    int64
	noticed time.Time // when the term was first seen; zero if it predates the candidacy
	leader  string    // "" unless it can be asked to step down, and has not been asked yet
}

// refused records the response to a refused bid. member.mu must be held.
func (s *seat) refused(state contract.State, now time.Time) {
	m := s.member
	if s.rival.leader = ""; state.Leader == nil {
		// The store ignores priorities after repeated backoffs, so give way explicitly.
		if s.backoff.isActive(now) && state.Remaining > 0 {
			s.notBefore = now.Add(min(state.Remaining, m.config.LockTTL) + m.beat()/2)
		}
		return
	}
	if s.rival.term != 0 && s.rival.term != state.Term {
		s.rival.noticed = now
	}
	if s.rival.term = state.Term; state.Leader.InstanceID != m.self() && state.Asked == nil && state.Pause == nil {
		s.rival.leader = state.Leader.InstanceID
	}
}

// claim asks the shard's leader to step down if this member is the owner. If the request fails, the
// next bid repeats it. member.mu must be held.
func (s *seat) claim(ctx context.Context) {
	m, v := s.member, s.member.view
	if owner, _ := v.lineup.plan.assigned(s.shard); owner != m.self() || s.rival.leader == "" || s.role() != firstCandidate {
		return
	}
	// A term that is newer than the view may be the result of a newer plan.
	if !v.sent.After(s.rival.noticed) || !v.allowsMoves() || s.backoff.isActive(time.Now()) && !v.members[s.rival.leader].Overloaded {
		return
	}
	if s.rival.leader = ""; s.backoff.until.Sub(s.rival.noticed) > m.healthyAfter()/2 {
		s.backoff.claims++
	}
	order := contract.Order{Kind: contract.OrderStepDown, By: hooks.Balancer, To: m.self(), Term: s.rival.term}
	go func() { _, _ = m.store.steer(ctx, Key(m.name(), s.shard), order) }()
}
