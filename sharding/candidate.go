package sharding

import (
	"context"
	"errors"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
)

// candidate is a member's participation in the election of one shard. It is also the store of that
// election, that is, it wraps the real store, so that it can adjust the bids and see the responses.
type candidate struct {
	pooled
	member   *member
	shard    int
	election *leaderelection.Election

	// The fields below are guarded by member.mu.
	leave      context.CancelFunc // ends the candidacy; nil while there is none
	started    time.Time          // when the candidacy started
	notBefore  time.Time          // no bid is sent before this time
	movedAway  time.Time          // when the balancing last moved the shard away from here
	unanswered time.Time          // since when no bid has got a response; zero if the last one did
	renewed    time.Time          // when this instance's lease was last granted or renewed
	hasSlot    bool               // its next bid already counts toward the limit maxBids
	leading    bool               // from a grant until the election is ready to bid again
	ran        time.Duration      // how long the latest work ran
	rival      rival
	backoff    backoff
}

// newCandidate creates the candidate for a shard. m.mu must be held once the member is running.
func (m *member) newCandidate(shard int) (*candidate, error) {
	c := &candidate{pooled: m.store.pooled, member: m, shard: shard}
	var err error
	c.election, err = m.newElection(c, m.shardConfig(shard), hooks.Hooks{
		Sharding: contract.Sharding{Of: m.name()},
		Group:    hooks.Group{AwaitTurn: c.awaitTurn, Contacted: !m.contacted.IsZero()},
	})
	return c, err
}

func (c *candidate) role() role { return c.member.role(c.shard) }

// setLeading updates c.leading and member.borrowed, the set of candidates that lead a shard in
// place of its first candidate, which is normally the owner. member.mu must be held.
func (c *candidate) setLeading(leading bool) {
	c.leading = leading
	if leading && c.role() != firstCandidate {
		c.member.borrowed[c] = true
	} else {
		delete(c.member.borrowed, c)
	}
}

// reconcile starts or ends the candidacy depending on whether the member should currently bid for
// the shard. A leader remains a candidate until its term has been handed over, whatever its role.
// member.mu must be held.
func (c *candidate) reconcile(ctx context.Context) {
	m := c.member
	switch role := c.role(); {
	case role == notCandidate && c.leave != nil && !c.leading:
		c.leave()
	case role != notCandidate && c.leave == nil && ctx.Err() == nil:
		var candidacy context.Context
		candidacy, c.leave = context.WithCancel(ctx)
		c.started = time.Now()
		m.running.Go(func() { c.campaign(ctx, candidacy) })
	default:
		c.claim(ctx)
	}
}

// campaign runs one candidacy. ctx is the context of the member.
func (c *candidate) campaign(ctx, candidacy context.Context) {
	m := c.member
	err := c.election.Lead(candidacy, c.work)
	if candidacy.Err() == nil || ctx.Err() != nil || errors.Is(err, leaderelection.ErrDrainTimeout) {
		m.fail(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); c.isUnreachable(now) {
		c.backoff.extend(now, m.view)
	}
	c.setLeading(false)
	c.freeSlot()
	c.leave()
	c.leave, c.unanswered, c.rival = nil, time.Time{}, rival{}
	c.reconcile(ctx) // the member may have become a candidate for the shard again
}

// work runs the user's work for one term, and records how it ended.
func (c *candidate) work(ctx context.Context) error {
	m, start := c.member, time.Now()
	m.mu.Lock()
	c.setLeading(true)
	m.mu.Unlock()
	succeeded := false // stays false after a panic
	defer func() {
		cause, now := context.Cause(ctx), time.Now()
		failed := ctx.Err() == nil && !succeeded || errors.Is(cause, leaderelection.ErrStuck)
		m.mu.Lock()
		defer m.mu.Unlock()
		c.ran = now.Sub(start)
		if c.ran >= m.healthyAfter() {
			c.backoff = backoff{}
		}
		if failed {
			c.backoff.extend(now, m.view)
		}
		if failed || errors.Is(cause, leaderelection.ErrResigned) {
			c.notBefore = now.Add(m.beat()) // do not win the lease back (F33 in docs/design/failures.md)
		}
		if end, ok := errors.AsType[*leaderelection.TermError](cause); ok && end.By == hooks.Balancer {
			c.movedAway = now
		}
	}()
	err := m.work(ctx, c.shard)
	succeeded = err == nil
	return err
}

// Renew records that the lease is still held.
func (c *candidate) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	state, err := c.Store.Renew(ctx, lease)
	if err == nil && state.Verdict == contract.Granted {
		c.member.mu.Lock()
		defer c.member.mu.Unlock()
		c.renewed = time.Now()
	}
	return state, err
}

// Release releases the lease, but replaces the backoff that the election requests after work that
// ended immediately. That backoff derives from the shard's RetryInterval, which is longer in a
// large group (see shardRetry), and it grows to minutes. If the work fails because a database is
// down, shards would stay idle for that long after the database has recovered.
//
// Release also sets the lease's priority, because the store reserves a shard for its previous
// holder if that holder has a priority and its work has finished without an error.
func (c *candidate) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	m := c.member
	m.mu.Lock()
	ran := c.ran
	lease.Priority = c.priority(time.Now())
	m.mu.Unlock()
	if end.Backoff > 0 {
		end.Backoff, end.MaxBackoff = max(0, m.beat()-ran)/4, m.maxBackoff()
	}
	return c.Store.Release(ctx, lease, end)
}

func latest(first time.Time, others ...time.Time) time.Time {
	for _, t := range others {
		if t.After(first) {
			first = t
		}
	}
	return first
}
