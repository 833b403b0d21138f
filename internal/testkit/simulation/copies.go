package simulation

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// copy simulates a clone of the leader's machine that runs alongside it. An Election cannot be
// copied, so the clone only renews the lease, until a renewal is refused.
func (i *instance) copy(f Fault) {
	i.mu.Lock()
	lease, isFirst := i.lease, i.rivalry.claim == ""
	if isFirst {
		i.rivalry.claim = lease.Claim
	}
	i.mu.Unlock()
	if !isFirst || !i.election.IsLeader() {
		return
	}
	store := register.New(connection{i.slot.link, i.machine})
	ctx, cancel := context.WithTimeout(context.Background(), f.For)
	i.world.extendFaults(time.Now().Add(f.For + i.world.plan.ReadTimeout + i.world.plan.TTL))
	go func() {
		defer cancel()
		for ; ; time.Sleep(i.world.plan.Heartbeat) {
			sent := time.Now()
			if state, err := store.Renew(ctx, lease); err != nil || state.Verdict != contract.Granted {
				return
			}
			i.renewed(lease, sent, true)
		}
	}()
}

// renewLate delivers the renewal of an ended lease to a server that has just lost its data, as
// happens when a machine is suspended in the middle of a renewal. The instance then releases the
// lease, which it no longer needs.
func (i *instance) renewLate(f Fault) {
	i.mu.Lock()
	lease := i.lease
	i.mu.Unlock()
	w := i.world
	w.later(f.For, func() {
		if lease.Term == 0 || !w.ledger.isOver(lease.Claim) {
			return
		}
		w.flush(f)
		w.extendFaults(time.Now().Add(2 * w.plan.TTL))
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), w.plan.TTL)
			defer cancel()
			store := register.New(w.admin.connection)
			_, _ = store.Renew(ctx, lease)
			_ = store.Release(ctx, lease, contract.End{Reason: contract.ReasonExpired})
		}()
	})
}

// rivalry tracks the renewals of a leader and its clone. instance.mu guards it.
type rivalry struct {
	claim    string    // the ID of the lease that both renew
	copyLast bool      // the clone renewed last
	turns    int       // renewals sent after the other party's renewal was granted
	since    time.Time // when the last such renewal was granted
}

// renewed checks that a leader and its clone do not keep alternately renewing one lease (F42 in
// docs/design/failures.md).
func (i *instance) renewed(lease contract.Lease, sent time.Time, byCopy bool) {
	i.mu.Lock()
	r := &i.rivalry
	if lease.Claim == r.claim && byCopy != r.copyLast && sent.After(r.since) {
		r.copyLast, r.turns, r.since = byCopy, r.turns+1, time.Now()
	}
	turns := r.turns
	i.mu.Unlock()
	if turns > 2 {
		i.world.violate("F42, only one of two clones continues", "%s and its clone renewed term %d alternately", i.process, lease.Term)
	}
}
