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
	leading    bool               // from a grant until the election is ready to bid again
	ran        time.Duration      // how long the latest work ran
	rival      rival
	backoff    backoff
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

// setLeading updates leading and member.borrowed. member.mu must be held.
func (s *seat) setLeading(leading bool) {
	if s.leading = leading; leading && s.role() != firstCandidate {
		s.member.borrowed[s] = true
	} else {
		delete(s.member.borrowed, s)
	}
}

// reconcile starts or ends the candidacy according to the member's duties. A leader remains a
// candidate until its term has been handed over, whatever its role. member.mu must be held.
func (s *seat) reconcile(ctx context.Context) {
	m := s.member
	switch role := s.role(); {
	case role == notCandidate && s.leave != nil && !s.leading:
		s.leave()
	case role != notCandidate && s.leave == nil && ctx.Err() == nil:
		var candidacy context.Context
		candidacy, s.leave = context.WithCancel(ctx)
		s.started = time.Now()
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
		s.backoff.extend(now, m.view)
	}
	s.setLeading(false)
	s.freeSlot()
	s.leave()
	s.leave, s.unanswered, s.rival = nil, time.Time{}, rival{}
	s.reconcile(ctx) // the lineup may have changed again
}

// work runs the user's work for one term, and records how it ended.
func (s *seat) work(ctx context.Context) error {
	m, start := s.member, time.Now()
	m.mu.Lock()
	s.setLeading(true)
	m.mu.Unlock()
	succeeded := false // stays false after a panic
	defer func() {
		cause, now := context.Cause(ctx), time.Now()
		failed := ctx.Err() == nil && !succeeded || errors.Is(cause, leaderelection.ErrStuck)
		m.mu.Lock()
		defer m.mu.Unlock()
		if s.ran = now.Sub(start); s.ran >= m.healthyAfter() {
			s.backoff = backoff{}
		}
		if failed {
			s.backoff.extend(now, m.view)
		}
		if failed || errors.Is(cause, leaderelection.ErrResigned) {
			s.notBefore = now.Add(m.beat()) // do not win the lease back (F33 in docs/design/failures.md)
		}
		if end, ok := errors.AsType[*leaderelection.TermError](cause); ok && end.By == hooks.Balancer {
			s.movedAway = now
		}
	}()
	err := m.work(ctx, s.shard)
	succeeded = err == nil
	return err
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
// The priority lets an owner keep a shard whose work has finished.
func (s *seat) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	m := s.member
	m.mu.Lock()
	ran := s.ran
	lease.Priority = s.priority(time.Now())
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
