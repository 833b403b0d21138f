package leaderelection

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/timing"
	"example.com/leaderelection/internal/wakeup"
)

// A deposal is the store's refusal to renew a term's lease.
type deposal struct {
	at         timing.Instant
	splitBrain error // nil unless the store has granted another lease beside this one
}

// deposed handles a refused renewal, and returns the reason for the loss of the lease. Only the
// first refusal is stored and reported. A second one can occur if the term was ending for another
// reason at the same moment, because the lease is then renewed again while the work drains.
func (c *candidacy) deposed(t *term, refusal contract.State) *TermError {
	if t.deposal.Load() == nil {
		now := c.clock()
		t.deposal.Store(&deposal{at: now, splitBrain: splitBrainError(t, refusal, now)})
		c.reportSplitBrain(t)
	}
	return &TermError{Reason: contract.ReasonDeposed, Err: t.deposal.Load().splitBrain}
}

// splitBrainError returns an error if the refusal shows a later term although the lease of t is still
// valid. If that lease may have expired, a later term is only a failover. It uses only the local
// clock, because comparing the times of different machines would cause false alarms.
func splitBrainError(t *term, refusal contract.State, now timing.Instant) error {
	held := t.lease.Load()
	if refusal.Term <= t.granted.Term || !held.isValidAt(now) {
		return nil
	}
	other := refusal.Leader
	if other == nil || other.Term != refusal.Term { // the other term is already over
		return fmt.Errorf("%w: term %d was granted", ErrSplitBrain, refusal.Term)
	}
	return fmt.Errorf("%w: term %d was granted to %s at %s",
		ErrSplitBrain, other.Term, quoteIfNeeded(other.InstanceID), other.StartedAt.UTC().Format(time.RFC3339))
}

// reportSplitBrain logs and records any split brain that the deposal of t has revealed. It records
// the deposal at once instead of waiting for the work, which may never return. If the work does
// return, the deposal is recorded a second time, so that the history shows the term as lasting
// until then.
func (c *candidacy) reportSplitBrain(t *term) {
	err := t.deposal.Load().splitBrain
	if err == nil {
		return
	}
	c.logForGroup("split brain", slog.LevelError, "another leader was elected while this instance held the lease; check for duplicated work",
		slog.Int64("term", t.granted.Term), slog.Any("error", err))
	c.background.Go(func() { c.recordSplitBrain(t) })
}

// recordSplitBrain records the split brain in the store's history. It makes a few attempts, because
// a store is often slow just after a failover. An instance that is leaving the election has to wait
// for these attempts. So from the start of that wait (c.settlingSince), all remaining attempts
// together get about the timeout of a single attempt.
func (c *candidacy) recordSplitBrain(t *term) {
	const retries = 2
	err := c.sendDeposal(t, c.timing.WithdrawalTimeout())
	for range retries {
		timeout := c.timing.WithdrawalTimeout()
		if since := c.settlingSince.Load(); since != nil {
			timeout -= c.clock().Since(*since) + c.timing.RecordRetry()
		}
		if err == nil || timeout <= 0 {
			return
		}
		_ = wakeup.Sleep(context.Background(), c.machine, c.timing.RecordRetry())
		err = c.sendDeposal(t, timeout)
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
