package simulation

import (
	"context"
	"math/rand/v2"
	"time"

	"example.com/leaderelection/contract"
)

// An Incident is a time in which the work fails on some or all machines. Afterward, the election must
// return to normal. The first machine is preferred, and preempts the others.
type Incident struct {
	// FailedTerms is the number of terms that fail before all machines are healthy again. It is 0
	// if the plan has no incident.
	FailedTerms int32
	Migrates    bool // each process calls Once before Lead, under the same name
}

// makeIncident replaces all faults with an incident.
func (p *Plan) makeIncident(rng *rand.Rand) {
	p.makeUnequal(rng)
	p.Incident = Incident{FailedTerms: 2 + rng.Int32N(3), Migrates: rng.IntN(2) == 0}
	isOutage := rng.IntN(2) == 0
	restartsLate := isOutage && rng.IntN(3) == 0
	for n := range p.Machines {
		m := &p.Machines[n]
		m.Lifetime = min(m.Lifetime, p.TTL)
		// Use only these defects. After defectGiveUp or defectHang, for example, the process keeps
		// running and remembers that it gave up its term, so it would not preempt the next leader.
		if n == 0 || isOutage {
			m.Defect = oneOf(rng, defectCrash, defectError, defectStarve)
		}
		if restartsLate {
			m.Restart += 3 * longVacancy
		}
	}
	p.Priorities[0] = 10
	p.Preempts[0] = true
}

// isRepaired reports whether the plan has an incident, and its last failed term has started.
func (w *world) isRepaired() bool {
	return w.plan.Incident.FailedTerms > 0 && w.failedTerms.Load() >= w.plan.Incident.FailedTerms
}

// afterMigration returns a function that runs a migration, unless it has run before, and then calls lead.
func (i *instance) afterMigration(lead func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := i.election.Once(ctx, 8760*time.Hour, func(ctx context.Context) error {
			return i.workUntil(ctx, time.After(time.Millisecond))
		})
		if err != nil {
			return err
		}
		return lead(ctx)
	}
}

// awaitNormal checks that the preferred machine gets the work back after the incident, and keeps it.
func (w *world) awaitNormal() {
	const (
		guarantee = "an election returns to normal"

		// The backoff between preemptions starts at a minute and doubles each time. An incident has
		// at most four preemptions, after which the backoff is eight minutes.
		bound = 15 * time.Minute

		// Up to three terms may follow the incident. First another machine leads. If the last
		// failed term was preempted, a second machine may lead after it. Then the preferred machine
		// leads.
		allowedTerms = 3
	)
	if !w.awaitCondition(2*bound, w.isRepaired) {
		w.violate(guarantee, "the preferred machine was not tried again for %v", 2*bound)
		return
	}
	terms := map[int64]bool{}
	isBack := func() bool {
		leader := w.leader()
		term := w.lastGranted.Load()
		if leader == nil || term == w.lastFailed.Load() {
			return false
		}
		terms[term] = true
		return leader.slot.number == 0
	}
	if !w.awaitCondition(bound, isBack) || len(terms) > allowedTerms {
		w.violate(guarantee, "%d terms followed the incident, want the preferred machine within %d terms and %v", len(terms), allowedTerms, bound)
		return
	}
	term := w.lastGranted.Load()
	w.watchUntil(time.Now().Add(90 * time.Second))
	if w.lastGranted.Load() != term {
		w.violate(guarantee, "the preferred machine lost term %d without any fault", term)
	}
}

// longVacancy exceeds any backoff in an incident, plus the time that all candidates need to bid.
const longVacancy = time.Minute

// checkWait checks that no bid has to wait for a lease that has been free for a long time.
func (w *world) checkWait(state contract.State) {
	if w.plan.Incident.FailedTerms == 0 || state.Yielding == nil {
		return
	}
	// In an incident, the lease of a failed term ends within six TTLs.
	started := time.UnixMicro(state.Term)
	if free := state.Now.Sub(started) - 6*w.plan.TTL; free > longVacancy && state.Term == w.lastFailed.Load() {
		w.violate("an idle lease is granted at once", "a bid must wait although the lease has been free for over %v", free)
	}
}
