//go:build unix

package run

import (
	"context"
	"errors"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/guardian"
	"example.com/leaderelection/cmd/leader/internal/instance"
)

// deadlinesOf returns the deadlines of a term's lease in the form that a guardian needs. ok is false
// until an event of that term has been observed.
func deadlinesOf(l *instance.Lease, term int64) (lease guardian.Lease, ok bool) {
	end, ok := l.Until(term)
	if !ok {
		return guardian.Lease{}, false
	}
	sent := guardian.At(end.Add(l.Reserve() - l.TTL()))
	return guardian.Lease{
		Sent: sent,
		Ask:  sent.Plus(l.TTL() - l.Margin()),
		Kill: sent.Plus(l.TTL() - l.Reserve() - l.After()),
		End:  sent.Plus(l.TTL() - l.Reserve()),
	}, true
}

// deadlines is like [deadlinesOf], but leaves no time for the --after hook if this instance was
// deposed. Deposed means that the store has reported that this instance no longer holds the lease,
// so another instance may already be the leader.
func (t *leaderTerm) deadlines() (lease guardian.Lease, ok bool) {
	lease, ok = deadlinesOf(t.lease, t.number)
	if t.deposed {
		lease.End = guardian.Moment{}
	}
	return lease, ok
}

// leaseForAfter records whether this instance has been deposed, and returns the deadlines that
// limit the --after hook.
func (t *leaderTerm) leaseForAfter(ctx context.Context) guardian.Lease {
	if errors.Is(context.Cause(ctx), leaderelection.ErrDeposed) {
		t.deposed = true
	}
	lease, _ := t.deadlines()
	return lease
}

// awaitLease waits until the deadlines are known, because a command must not start without them. The
// wait normally takes microseconds. awaitLease returns false if ctx is canceled.
func (t *leaderTerm) awaitLease(ctx context.Context) bool {
	for {
		if _, ok := t.deadlines(); ok {
			return ctx.Err() == nil
		}
		select {
		case <-t.lease.Changed():
		case <-ctx.Done():
			return false
		}
	}
}
