package sharding

import (
	"context"
	"errors"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
)

// seat is a member's participation in the election of one shard. It is also the store of that
// election, which lets it adjust the bids and see the responses.
type seat struct {
	pooled
	member   *member
	shard    int
	election *leaderelection.Election

	// The fields below are guarded by member.mu.
	leave      context.CancelFunc // ends the candidacy; nil while there is none
	started    time.Time          // when the candidacy started
	notBefore  time.Time          // no bid is sent before this time
	movedAway  time.Time          // when this instance last gave the shard up for balance
	unanswered time.Time          // since when no bid has got a response; zero if the last one did
	renewed    time.Time          // when this instance's lease was last granted or renewed
	hasSlot    bool               // awaitTurn has taken one of the bid slots for the next Acquire
	rival      rival
	health     health
}

// newSeat creates the seat for a shard. m.mu must be held once the member is running.
func (m *member) newSeat(shard int) (*seat, error) {
	s := &seat{pooled: m.store.pooled, member: m, shard: shard}
	var err error
	s.election, err = m.newElection(s, m.shardConfig(shard), hooks.Hooks{
		Sharding: contract.Sharding{Of: m.name()},
		Group:    hooks.Group{AwaitTurn: s.awaitTurn, Contacted: !m.contacted.IsZero()},
	})
	return s, err
}

func (s *seat) role() role { return s.member.duties.roles[s.shard] }

// reconcile starts or ends the candidacy according to the member's duties. A leader remains a
// candidate until its term has been handed over, whatever its role. member.mu must be held.
func (s *seat) reconcile(ctx context.Context) {
	m, now := s.member, time.Now()
	isLeading := s.health.running || now.Sub(s.renewed) < m.beat() || now.Sub(s.health.ended) < m.beat()
	switch role := s.role(); {
	case role == notCandidate && s.leave != nil && !isLeading:
		s.leave()
	case role != notCandidate && s.leave == nil && ctx.Err() == nil:
		var candidacy context.Context
		candidacy, s.leave = context.WithCancel(ctx)
		s.started, s.rival = now, rival{}
		m.running.Go(func() { s.campaign(ctx, candidacy) })
	default:
		s.claim(ctx)
	}
}

// campaign runs one candidacy. ctx is the context of the member.
func (s *seat) campaign(ctx, candidacy context.Context) {
	m := s.member
	err := s.election.Lead(candidacy, s.work)
	if candidacy.Err() == nil || ctx.Err() != nil || errors.Is(err, leaderelection.ErrDrainTimeout) {
		m.fail(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); s.isUnreachable(now) {
		s.health.avoid(now, m.view)
	}
	s.freeSlot()
	s.leave()
	s.leave, s.unanswered, s.rival = nil, time.Time{}, rival{}
	s.reconcile(ctx) // the lineup may have changed again
}

// work runs the user's work for one term, and records how it ended.
func (s *seat) work(ctx context.Context) error {
	m := s.member
	m.mu.Lock()
	s.health.started, s.health.running = time.Now(), true
	m.mu.Unlock()
	defer func() {
		canceled, cause, now := ctx.Err() != nil, context.Cause(ctx), time.Now()
		m.mu.Lock()
		defer m.mu.Unlock()
		s.health.end(!canceled || errors.Is(cause, leaderelection.ErrStuck), now, m.view)
		if !canceled || errors.Is(cause, leaderelection.ErrResigned) {
			s.notBefore = now.Add(m.beat()) // do not win the lease back (F33 in docs/design/failures.md)
		}
		if end, ok := errors.AsType[*leaderelection.TermError](cause); ok && end.By == hooks.Balancer {
			s.movedAway = now
		}
	}()
	return m.work(ctx, s.shard)
}

// isFailing reports whether other members should bid for the shard in place of this one. member.mu
// must be held.
func (s *seat) isFailing(now time.Time) bool {
	m, ttl := s.member, s.member.config.LockTTL
	// An election does not bid while the work of a lost term is still running.
	isHung := s.health.running && now.Sub(s.renewed) > ttl+m.beat()
	return isHung || s.isUnreachable(now) || now.Before(s.health.avoidUntil)
}

// isUnreachable reports whether bids have failed for a LockTTL although the group was reachable.
// The shard can be on another node of the store. member.mu must be held.
func (s *seat) isUnreachable(now time.Time) bool {
	v := s.member.view
	return !s.unanswered.IsZero() && now.Sub(latest(s.unanswered, v.recovered)) > v.config.LockTTL && now.Sub(v.received) < v.outage
}

// Renew records that the lease is still held.
func (s *seat) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	state, err := s.Store.Renew(ctx, lease)
	if err == nil && state.Verdict == contract.Granted {
		s.member.mu.Lock()
		defer s.member.mu.Unlock()
		s.renewed = time.Now()
	}
	return state, err
}

// Release replaces the election's backoff, which derives from the shard's stretched RetryInterval
// and grows to minutes. Shards would stay idle for that long after their work's database returned.
func (s *seat) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	m := s.member
	m.mu.Lock()
	ran := s.health.ended.Sub(s.health.started)
	m.mu.Unlock()
	if end.Rest > 0 {
		end.Rest, end.MaxRest = max(0, m.beat()-ran)/4, m.maxBackoff()
	}
	return s.Store.Release(ctx, lease, end)
}

func latest(first time.Time, others ...time.Time) time.Time {
	for _, t := range others {
		if t.After(first) {
			first = t
		}
	}
	return first
}
