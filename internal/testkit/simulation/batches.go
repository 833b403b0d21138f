package simulation

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/leaderelection"
)

// This file simulates work that, after it is canceled, finishes its current batch for as long as
// its LeaseContext is valid. That is the context from leaderelection.LeaseContext, which can
// outlast the work's own context while the instance still holds the lease. This file also checks,
// in every run, that no other instance leads while a LeaseContext is valid.

// addBatches makes canceled work slow, and ends several terms voluntarily. Another fault follows each
// of those ends, so that it occurs while the work is stopping.
func (p *Plan) addBatches(rng *rand.Rand) {
	p.SlowBatches, p.JobPer = true, 0
	p.Guards = true
	for range 4 {
		end := p.newFault(oneOf(rng, "asked to step down", "asked to step down", "resigns", "stopped"), rng)
		next := p.newFault(oneOf(rng, slices.Concat(frozen, []string{"paused", "black hole", "flushed", "clock forward"})...), rng)
		next.Who = end.Who
		next.At = end.At + time.Duration(rng.Int64N(int64(p.TTL)))
		p.Faults = append(p.Faults, end, next)
	}
}

// finishBatch continues canceled work for up to three leases, which is longer than the drain
// timeout, unless its LeaseContext is canceled first. There is no leader meanwhile, so a slow batch
// counts as a fault. For that reason, no slow batch starts after the faults have ended.
func (i *instance) finishBatch(ctx context.Context) {
	if !i.world.plan.SlowBatches || !time.Now().Before(i.world.faultsEnd()) {
		return
	}
	length := i.machine.Random(3 * i.world.plan.TTL)
	i.world.extendFaults(time.Now().Add(length))
	finished, stop := i.machine.NewTimer(length)
	defer stop()
	select {
	case <-finished:
	case <-leaderelection.LeaseContext(ctx).Done():
	}
}

// mayFinishBatch reports whether the LeaseContext of the latest work, or the context of the latest
// guarded batch, is still valid. It returns false for work that can be frozen, as the command of
// "leader run" can, because such work does not run while its lease may have expired.
func (i *instance) mayFinishBatch() bool {
	if i.asks != nil || i.machine.isDead() {
		return false
	}
	isValid := func(ctx *context.Context) bool { return ctx != nil && (*ctx).Err() == nil }
	return isValid(i.leaseContext.Load()) || isValid(i.guardedContext.Load())
}

// checkLeaseContexts checks that no instance leads while the LeaseContext of another is valid. It
// examines all processes, because one that is shutting down no longer counts as its candidate's
// running process, but may still be finishing a batch.
func (w *world) checkLeaseContexts(occasion string) {
	w.mu.Lock()
	all := slices.Clone(w.all)
	w.mu.Unlock()
	for _, i := range all {
		if i.machine.isPaused() || !i.mayFinishBatch() {
			continue
		}
		for _, other := range w.awake() {
			if other != i && other.election.IsLeader() {
				w.violate("P1, LeaseContext", "%s leads while the LeaseContext of %s is valid%s", other.process, i.process, occasion)
			}
		}
	}
}
