package simulation

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// copy starts a copy of a leader's machine beside it. An Election can't be copied, so the copy only renews the
// lease, for as long as that is granted.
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
	store := register.New(wire{i.slot.link, i.machine})
	ctx, cancel := context.WithTimeout(context.Background(), f.For)
	i.world.trouble(time.Now().Add(f.For + i.world.plan.ReadTimeout + i.world.plan.TTL))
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

// renewLate has the renewal of an ended lease reach a server that has just lost its data. That happens if
// a machine is suspended in the middle of a renewal. The instance then releases what it has no use for.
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
		w.trouble(time.Now().Add(2 * w.plan.TTL))
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), w.plan.TTL)
			defer cancel()
			store := register.New(w.staff.wire)
			_, _ = store.Renew(ctx, lease)
			_ = store.Release(ctx, lease, contract.End{Reason: contract.ReasonExpired})
		}()
	})
}

// rivalry is that of a leader and its copy. instance.mu guards it.
type rivalry struct {
	claim    string    // that both have
	copyLast bool      // the copy has had the last turn
	turns    int       // renewals that were sent after the other one's had been granted
	since    time.Time // the last turn
}

// renewed checks that a leader and its copy don't renew one lease by turns (F42).
func (i *instance) renewed(lease contract.Lease, sent time.Time, byCopy bool) {
	i.mu.Lock()
	r := &i.rivalry
	if lease.Claim == r.claim && byCopy != r.copyLast && sent.After(r.since) {
		r.copyLast, r.turns, r.since = byCopy, r.turns+1, time.Now()
	}
	turns := r.turns
	i.mu.Unlock()
	if turns > 2 {
		i.world.violate("F42, of two copies one goes on", "%s and its copy have renewed term %d by turns", i.process, lease.Term)
	}
}
