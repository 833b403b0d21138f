package leaderelection

import (
	"context"
	"log/slog"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/outage"
	"example.com/leaderelection/internal/timing"
)

// This file records in the store how a term has ended.

// recordLoss updates the store if the lease of t was lost.
func (c *candidacy) recordLoss(t *term, outcome leaseOutcome) {
	switch outcome {
	case leaseExpired:
		c.releaseLapsed(t)
	case leaseDeposed:
		c.recordDeposal(t)
	}
}

// recordDeposal records in the store's history that the term was deposed, which means that the
// store refused to renew its lease. The history would otherwise show the term as expired. It
// releases nothing.
func (c *candidacy) recordDeposal(t *term) {
	c.background.Go(func() { _ = c.sendDeposal(t, c.timing.WithdrawalTimeout()) })
}

// sendDeposal makes one attempt to record that the term was deposed.
func (c *candidacy) sendDeposal(t *term, timeout time.Duration) error {
	end := contract.End{Reason: contract.ReasonDeposed}
	if t.deposal.Load().splitBrain != nil {
		end.Detail = hooks.TwoLeaders
	}
	return c.releaseOnce(context.Background(), t.granted, end, timeout)
}

// releaseLapsed releases a lease that has expired by this machine's clocks but may still be held in
// the store, for example after a clock jump (F03 in docs/design/failures.md). What it does depends
// on how the election was started:
//   - With Election.Lead or Election.TryLead, it releases the lease if the work has returned.
//   - With Election.Start, it does nothing. There is no way to know that the work has stopped, so
//     code that checks IsLeader needs the rest of the lease time to stop.
//
// The lease may have expired because the store is down, so releaseLapsed makes only one attempt,
// and gives up when the lease would expire in the store anyway.
func (c *candidacy) releaseLapsed(t *term) {
	start := c.clock()
	left := t.lease.Load().deadline.Plus(c.timing.Margin).Since(start)
	mayRemain := t.hasStrayWork.Load() || (c.workMayRemain != nil && c.workMayRemain())
	if c.work == nil || mayRemain || t.drained.Err() == nil || left <= 0 {
		return
	}
	end := contract.End{Reason: t.cause().Reason, Drained: start.Since(t.ended)}
	if c.releaseOnce(context.Background(), t.granted, end, c.timing.ReleaseTimeout(left, c.latency)) == nil {
		c.released(t, start)
	}
}

// release releases the lease of a term of Start or Lead.
func (c *candidacy) release(ctx context.Context, t *term) {
	now := c.clock()
	c.releaseWith(t, c.endOf(ctx, t, now), now)
}

// endOf describes the end of a term for the store.
func (c *candidacy) endOf(ctx context.Context, t *term, now timing.Instant) contract.End {
	end := contract.End{Reason: t.cause().Reason, Detail: t.cause().detail, Drained: now.Since(t.ended)}
	// If the term's own work or callback ended the term in less than a RetryInterval, and ctx is
	// not canceled, ask the store to delay the next term for the remainder (End.Backoff), so that
	// the work is not restarted in a tight loop.
	if t.endedItself() && ctx.Err() == nil {
		end.Backoff = max(0, c.timing.Retry-now.Since(t.sent))
	}
	return end
}

// releaseWith releases the lease. It takes no context, because a canceled context is the most
// common reason to release. It retries until its timeout, since a failed release leaves the
// election without a leader until the lease expires. Even an immediate error can be temporary:
// after a failed dial, go-redis refuses to connect for a while even if the server is back.
func (c *candidacy) releaseWith(t *term, end contract.End, start timing.Instant) {
	timeout := c.timing.ReleaseTimeout(t.lease.Load().remaining(start), c.latency)
	if err := c.retry(c.releaseCall(t.granted, end), start, timeout); err != nil {
		c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: err})
		c.logForGroup(outage.CauseOf(err), slog.LevelWarn, "cannot release the lease; leaving it to expire",
			slog.Int64("term", t.granted.Term), slog.Any("error", err))
		return
	}
	c.released(t, start)
}

// released is called after the lease has been released. It notifies the observer, logs the release
// and removes the published leader info. The start argument is when the release started.
func (c *candidacy) released(t *term, start timing.Instant) {
	c.observe(Event{Kind: Released, Term: t.granted.Term, Elapsed: c.clock().Since(start)})
	c.log(c.style.routineLevel(), "released the lease", slog.Int64("term", t.granted.Term))
	c.retract(t)
}
