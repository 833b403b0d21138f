package simulation

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/leaderelection"
)

// This file has the machines that differ in their distance to the server. On some of them, the work
// fails in every term, forever or until an incident ends (incident.go).

// Machine describes the lasting properties of one candidate's machine.
type Machine struct {
	Distance time.Duration // the time that a message needs in each direction
	Defect   Defect        // empty if the machine is healthy
	Lifetime time.Duration // how long the work runs before the defect shows
	Restart  time.Duration // how long a process that has exited needs to start again
}

// Defect is the way in which the work fails on a faulty machine.
type Defect string

const (
	defectCrash    Defect = "crashes"
	defectError    Defect = "returns an error"
	defectGiveUp   Defect = "returns at once"
	defectHang     Defect = "hangs until it is canceled"
	defectDeadlock Defect = "hangs until its process exits"
	defectStarve   Defect = "blocks its renewals"
)

// HostNames says how the processes get their host names. By default, they use their InstanceIDs.
type HostNames string

const (
	lastingNames HostNames = "lasting"
	newNames     HostNames = "new after each restart"
	sharedNames  HostNames = "shared"
)

// If host names do not identify the faulty machines, a healthy machine must have won by chance
// after this many failed terms.
const (
	eventually = 500
	// A machine that has to poll can win only if a poll comes before the faulty process has
	// restarted. If the failed terms last nearly a multiple of the time between polls, it takes
	// hundreds of terms for the polls to drift to that moment.
	eventuallyByPolling = 2500
)

// makeUnequal replaces all faults with up to three faulty machines, beside one or two healthy ones.
func (p *Plan) makeUnequal(rng *rand.Rand) {
	between := func(least, most time.Duration) time.Duration { // favors short durations
		return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), rng.Float64()))
	}
	faulty := 1 + rng.IntN(3)
	*p = Plan{
		Seed:          p.Seed,
		World:         p.World,
		Candidates:    faulty + 1 + rng.IntN(2),
		TTL:           leaderelection.DefaultLockTTL,
		Heartbeat:     leaderelection.DefaultHeartbeatInterval,
		Retry:         leaderelection.DefaultRetryInterval,
		ReadTimeout:   3 * time.Second,
		Latency:       50 * time.Microsecond,
		HonorsContext: p.HonorsContext,
		TakesOver:     p.TakesOver,
		HostNames:     oneOf(rng, lastingNames, lastingNames, lastingNames, lastingNames, newNames, sharedNames),
	}
	p.onAnyServer(rng)
	distances := make([]time.Duration, p.Candidates)
	for n := range distances {
		distances[n] = between(100*time.Microsecond, 30*time.Millisecond)
	}
	if rng.IntN(4) > 0 {
		slices.Sort(distances) // the faulty machines are the nearest
	}
	priorities := oneOf(rng, 1, 1, 3)
	for n, distance := range distances {
		m := Machine{Distance: distance}
		if n < faulty {
			m.Defect = oneOf(rng, defectCrash, defectCrash, defectError, defectError, defectGiveUp, defectHang, defectDeadlock, defectStarve)
			m.Lifetime = between(10*time.Millisecond, oneOf(rng, 10*time.Second, time.Minute, 9*time.Minute))
			m.Restart = between(100*time.Millisecond, 15*time.Second)
		}
		p.Machines = append(p.Machines, m)
		p.Rates = append(p.Rates, 1+(rng.Float64()-0.5)/1000)
		p.Priorities = append(p.Priorities, rng.IntN(priorities))
		p.Preempts = append(p.Preempts, false)
	}
	if rng.IntN(4) == 0 {
		p.Polling = slices.Repeat([]bool{true}, p.Candidates)
	}
}

// hostname returns the host name of the slot's latest process.
func (s *slot) hostname(process string) string {
	switch s.world.plan.HostNames {
	case lastingNames:
		return process[:1]
	case newNames:
		return process
	case sharedNames:
		return "localhost"
	default:
		return s.id()
	}
}

// defectiveWork is the work of a faulty machine.
func (i *instance) defectiveWork(ctx context.Context) error {
	if i.world.isRepaired() {
		return i.work(ctx)
	}
	m := i.slot.machine
	term, _ := leaderelection.TermFromContext(ctx)
	i.world.lastFailed.Store(term)
	i.world.failedTerms.Add(1)
	if m.Defect == defectGiveUp {
		return nil
	}
	select {
	case <-time.After(m.Lifetime):
	case <-ctx.Done():
		return nil
	}
	switch m.Defect {
	case defectError:
		return errWork
	case defectCrash:
		i.world.soon(0, func() { i.crash(m.Restart, true) })
	case defectStarve:
		const step = 100 * time.Millisecond
		for ; ctx.Err() == nil; time.Sleep(step) {
			i.slot.link.inject(losesRequests, step+1, 0)
		}
	default:
		leaderelection.Progress(ctx, time.Second)
	}
	if m.Defect == defectDeadlock {
		<-i.over
	}
	<-ctx.Done()
	return nil
}

// awaitHealthyLeader checks that failover reaches a healthy machine while the others keep failing.
func (w *world) awaitHealthyLeader() {
	allowed := int32(1)
	var longest time.Duration
	for _, m := range w.plan.Machines {
		if m.Defect != "" {
			allowed++
			longest = max(longest, m.Lifetime)
		}
	}
	if w.plan.HostNames != lastingNames {
		allowed = eventually
		if w.plan.hasPolling() {
			allowed = eventuallyByPolling
		}
	}
	isHealthy := func() bool {
		leader := w.leader()
		return leader != nil && leader.slot.machine.Defect == ""
	}
	longestBackoff := 64 * w.plan.Retry
	bound := time.Duration(allowed+1) * (longest + longestBackoff + w.plan.recovery())
	w.awaitCondition(bound, func() bool { return isHealthy() || w.failedTerms.Load() > allowed })
	if failed := w.failedTerms.Load(); failed > allowed || !isHealthy() {
		w.violate("P4, failover reaches a healthy machine", "no healthy leader before failed term %d, want at most %d such terms", failed, allowed)
	}
}
