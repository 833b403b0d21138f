package simulation

import (
	"math/rand/v2"
	"time"
)

// This file simulates programs whose OnBecomeLeader callback never returns, but is harmless, because
// it checks IsLeader before each step. Such an instance leads only once. The others must take over
// from it, even if the program ignores the error of Start and keeps running.

// addEndlessCallbacks gives such a callback to the candidates that use Start, prefers them to the
// others, and ends their terms while the store is healthy.
func (p *Plan) addEndlessCallbacks(rng *rand.Rand) {
	p.EndlessCallbacks = true
	p.JobPer = 0
	p.Stays = rng.IntN(4) > 0
	p.addDrains(rng)
	for number := range p.Priorities {
		p.Priorities[number] = number % 2 // see usesStart
		p.Preempts[number] = p.Priorities[number] > 0 && !p.Stays
	}
}

// loopForever is the body of an endless callback. It returns only when the process dies.
func (i *instance) loopForever() {
	dead := make(chan struct{})
	i.machine.atDeath(func() { close(dead) })
	<-dead
}

// endlessHandover returns how much longer a handover takes if it waits for an endless callback: the
// wait for a setup, the drain timeout, and the expiry of the lease.
func (p Plan) endlessHandover() time.Duration {
	if !p.EndlessCallbacks {
		return 0
	}
	return p.TTL + 2*p.TTL + p.TTL
}
