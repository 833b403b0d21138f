package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// disturbHistory replaces the plan's faults with those that can distort the history. Half of the plans
// have long stalls, which must not lengthen a term. The others have slow messages, and either data loss
// or skewed clocks, none of which may shorten a term.
func (p *Plan) disturbHistory(rng *rand.Rand) {
	p.ChecksHistory = true
	p.OnlyStalls = rng.IntN(2) == 0
	faults := []string{"stopped", "stopped", "resigns", "asked to step down", "work returns", "slow to stop", "crash"}
	stalls := []string{"server frozen", "black hole"}
	switch {
	case p.OnlyStalls:
		faults = slices.Concat(faults, stalls, stalls, stalls)
	case rng.IntN(2) == 0:
		faults = slices.Concat(faults, late, stalls, losesData)
	default:
		faults = slices.Concat(faults, late, stalls)
		p.Clockless = true
		for range p.Candidates {
			p.Skews = append(p.Skews, oneOf(rng, -5*time.Minute, -5*time.Second, 0, 5*time.Second, 5*time.Minute))
		}
	}
	p.Faults = nil
	for range 2 + rng.IntN(8) {
		f := p.newFault(oneOf(rng, faults...), rng)
		f.At *= 2
		if slices.Contains(stalls, f.Kind) {
			f.For *= 3
		}
		p.Faults = append(p.Faults, f)
	}
}

// workTimes records when each term's leader really worked.
type workTimes struct {
	mu    sync.Mutex
	terms map[int64]workTime
}

// workTime has the moments of one term, in true time, which is the simulation's own clock.
type workTime struct {
	granted  time.Time // when the bidder learned of the grant, and could start its work
	lastSeen time.Time // when the work was last seen running
}

func (w *workTimes) grant(term int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.terms == nil {
		w.terms = map[int64]workTime{}
	}
	w.terms[term] = workTime{granted: time.Now(), lastSeen: time.Now()}
}

// see records that the work of a term is running right now.
func (w *workTimes) see(term int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t, ok := w.terms[term]; ok {
		t.lastSeen = time.Now()
		w.terms[term] = t
	}
}

// recordWork records which terms have work or callbacks running right now.
func (w *world) recordWork() {
	if !w.plan.ChecksHistory {
		return
	}
	w.mu.Lock()
	all := slices.Clone(w.all)
	w.mu.Unlock()
	for _, i := range all {
		isWorking := i.working.Load() > 0 || i.election.IsLeader()
		if isWorking && !i.machine.isDead() {
			i.mu.Lock()
			term := i.lease.Term
			i.mu.Unlock()
			w.worked.see(term)
		}
	}
}

// checkHistory reads the history as leader history does, and compares each term with its work. All
// instances must have exited.
func (w *world) checkHistory() {
	if !w.plan.ChecksHistory {
		return
	}
	found, err := register.New(archive{w.host}).Inspect(context.Background(), "", 1000)
	if err != nil {
		panic(err) // archive returns no errors for reads
	}
	for _, term := range found.Terms {
		work, isKnown := w.worked.terms[term.Term]
		if !isKnown || term.Began.IsZero() || term.Ended.IsZero() {
			continue
		}
		shown := term.Ended.Sub(term.Began)
		wasReleased := term.Reason != contract.ReasonExpired && term.Reason != contract.ReasonDied && term.Reason != contract.ReasonDeposed
		if worked := work.lastSeen.Sub(work.granted); wasReleased && shown < worked {
			w.violate("a term is no shorter than its work", "term %d (%s) lasted %v, but the history shows %v", term.Term, term.Reason, worked, shown)
		}
		// In plans with OnlyStalls, the server's clock shows true time, so the history's times can
		// be compared with the work's. The limit includes checkInterval, because the work is
		// observed only that often.
		late := term.Ended.Sub(work.lastSeen)
		if w.plan.OnlyStalls && late > w.plan.TTL+w.checkInterval() {
			w.violate("a stall is not part of a term", "the history ends term %d (%s) %v after its work", term.Term, term.Reason, late)
		}
	}
}

// addEvents adds events to the history, dated by when the server writes them. It requires mu.
func (h *host) addEvents(events []register.Event) {
	for _, event := range events {
		event.At = h.now()
		h.events = append(slices.Clip(h.events), event) // snapshots share the old slice
	}
}

// archive is a read-only [register.Inspector] with direct access to a server.
type archive struct{ host *host }

// Load implements register.Register.
func (a archive) Load(context.Context, string, register.Requester) (entry register.Entry, _ error) {
	a.host.change(func() { entry = a.host.entry() })
	return entry, nil
}

// Swap implements register.Register.
func (archive) Swap(context.Context, string, register.Change) (register.Entry, bool, error) {
	return register.Entry{}, false, errors.ErrUnsupported
}

// MembersAndHistory implements register.Inspector. It returns all events, and no members.
func (a archive) MembersAndHistory(context.Context, string, int) ([]contract.MemberEntry, []register.Event, error) {
	events := slices.Clone(a.host.snapshot().events)
	slices.Reverse(events)
	return nil, events, nil
}
