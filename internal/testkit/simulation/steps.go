package simulation

import (
	"math/rand/v2"
	"slices"
	"time"
)

// This file steps the server's clock forward while leases are held (F47 in
// docs/design/failures.md).

// addSteps adds steps from a hundredth of a lease to a thousand leases. Some coincide with a
// candidate's loss of its network, or follow a restart of the server.
func (p *Plan) addSteps(rng *rand.Rand) {
	p.Steps, p.KeepsStepping = true, rng.IntN(4) == 0
	// Run no jobs, because a step of the clock would also end a job's period early.
	p.JobPer = 0
	for range 1 + rng.IntN(6) {
		step := p.newFault(serverSteps, rng)
		step.By = step.By * oneOf(rng, time.Duration(1), 10, 10, 30, 10000) / 10
		p.Faults = append(p.Faults, step)
		if rng.IntN(2) == 0 {
			other := p.newFault(oneOf(rng, "black hole", oneOf(rng, losesData...)), rng)
			other.At = max(0, step.At-oneOf(rng, 1, other.For+1))
			p.Faults = append(p.Faults, other)
		}
	}
	p.mayFreezeWork(rng)
	oneOf(rng, func() {}, p.onSQL)()
}

// stepServer steps the server's clock forward, whether or not a lease is held. A candidate can
// detect a step only if it has already received the server's time in a reply that was not delayed,
// and the library is safe only for such candidates. The step is therefore skipped if a process has
// had no such reply, and no process starts until all leases from before the step have expired.
func (w *world) stepServer(f Fault) {
	w.mu.Lock()
	hasNewcomer := slices.ContainsFunc(w.all, func(i *instance) bool { return !i.machine.isDead() && !i.machine.hadTimelyReply.Load() })
	w.mu.Unlock()
	if hasNewcomer {
		return
	}
	w.note("server", "steps its clock by %v", f.By)
	w.host.change(func() { w.host.behind -= f.By })
	w.afterStep.lasts(w.plan.TTL)
	// If the simulated operator has paused elections, the step shortens that pause, so its length
	// must no longer be checked.
	w.admin.recordLoss()
}

// keepStepping steps the server's clock until the run ends, to show that a leader is elected and
// keeps its term meanwhile.
func (w *world) keepStepping() {
	for w.ctx.Err() == nil {
		time.Sleep(w.plan.TTL / 3)
		w.stepServer(Fault{By: 3 * w.plan.TTL})
	}
}

// timelyDelay returns the longest time that a message takes without a fault.
func (p Plan) timelyDelay() time.Duration { return p.Slowness + p.Latency + 1 }

// hiddenStep returns by how much an undetectable step can shorten a lease. It is less than the
// safety margin.
func (p Plan) hiddenStep() time.Duration {
	if !p.Steps {
		return 0
	}
	const tolerance = 20 * time.Millisecond // as in package register
	return p.Latency + tolerance + p.TTL/100
}
