package simulation

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/leaderelection"
)

// This file simulates work that takes far longer to stop than the drain timeout, and user code that
// guards its batches with IfLeading. It checks that, while the store is healthy, no such work runs
// beside another instance's term.

// addDrains replaces the plan's faults with voluntary ends of terms, most of which find the work or
// the callbacks slow.
func (p *Plan) addDrains(rng *rand.Rand) {
	p.HealthyStore, p.Guards = true, true
	p.Faults, p.Slowness = nil, 0
	p.Latency = min(p.Latency, p.TTL/100)
	p.rank(rng)
	p.onAnyServer(rng)
	ends := []string{"asked to step down", "asked to step down for", "elections paused", "resigns", "stopped", "work returns"}
	if p.Stays {
		ends = []string{"asked to step down", "stopped", "stopped", restartsCall, restartsCall}
	}
	for range 4 {
		end := p.newFault(oneOf(rng, ends...), rng)
		end.At += 2 * p.TTL // after a new server's quarantine
		p.Faults = append(p.Faults, end)
		slow := p.newFault(oneOf(rng, "slow to stop", "slow to stop", "callbacks are slow"), rng)
		slow.At, slow.For = end.At, 3*slow.For
		for who := range p.Candidates {
			slow.Who = who
			p.Faults = append(p.Faults, slow)
		}
	}
}

// guardBatches is a ticker loop that passes each batch to IfLeading, until ctx is canceled.
func (i *instance) guardBatches(ctx context.Context) {
	for ctx.Err() == nil && !i.machine.isDead() {
		i.guardBatch(ctx)
		i.machine.sleep(i.world.plan.TTL / 3)
	}
}

// guardBatch passes one batch to IfLeading, and checks that the call does not report success if
// another term has started during the batch.
func (i *instance) guardBatch(ctx context.Context) {
	isOvertaken := false
	_, err := i.election.IfLeading(ctx, func(ctx context.Context) error {
		term, _ := leaderelection.TermFromContext(ctx)
		// An earlier term can be higher, if the server has lost its data and its clock was set back.
		before := max(term, i.world.highestTerm())
		i.guardedBatch(ctx)
		isOvertaken = i.world.highestTerm() > before
		return nil
	})
	if isOvertaken && err == nil && !i.machine.isDead() {
		i.world.violate("no success without the lease", "IfLeading of %s returned nil after the next term had started", i.process)
	}
}

func (w *world) highestTerm() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.highest
}

// guardedBatch ignores its context, and is as slow to stop as other work.
func (i *instance) guardedBatch(ctx context.Context) {
	defer i.occupy()()
	i.guardedContext.Store(&ctx)
	i.machine.sleep(i.world.plan.TTL / 5)
	i.delayFor(&i.slot.slowWork)
}

// occupy counts the caller as running work for which the lease must be kept, until it calls leave.
// A become callback is no such work.
func (i *instance) occupy() (leave func()) {
	i.working.Add(1)
	i.needsLease.Add(1)
	return func() {
		i.needsLease.Add(-1)
		i.working.Add(-1)
	}
}

// checkOneWorker checks that no instance leads while the work of another is running. A process that
// has exited at the drain timeout does not count.
func (w *world) checkOneWorker() {
	leader := w.leader()
	if !w.plan.HealthyStore || leader == nil {
		return
	}
	w.mu.Lock()
	all := slices.Clone(w.all)
	w.mu.Unlock()
	for _, i := range all {
		if i != leader && i.needsLease.Load() > 0 && !i.machine.isDead() {
			w.violate("one worker", "%s leads while the work of %s is still running", leader.process, i.process)
		}
	}
}

// checkLoseInTime checks that the lose callback starts before the lease expires (guarantee P3), even
// if it had to wait for a become callback.
func (i *instance) checkLoseInTime() {
	i.mu.Lock()
	end := i.confirmed
	i.mu.Unlock()
	// Half of the safety margin must be left. The clock rates use up less than that.
	limit := end.Add(-i.world.plan.TTL / 20)
	hasUsualMargin := len(i.world.plan.Timings) == 0
	if hasUsualMargin && i.asks == nil && time.Now().After(limit) && i.machine.undisturbedSince(end.Add(-i.world.plan.TTL)) {
		i.world.violate("P3, canceled before the lease expires", "the lose callback of %s started %v too late", i.process, time.Since(limit))
	}
}
