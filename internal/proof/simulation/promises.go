package simulation

import (
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// Violation is a promise that was broken.
type Violation struct {
	Promise string
	At      time.Duration
	Details string
}

func (v Violation) String() string {
	return fmt.Sprintf("%s at %.3fs: %s", v.Promise, v.At.Seconds(), v.Details)
}

// violate notes that a promise was broken.
func (w *world) violate(promise, format string, args ...any) {
	v := Violation{Promise: promise, At: time.Since(w.began), Details: fmt.Sprintf(format, args...)}
	w.note("!!!", "%v", v)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.violations = append(w.violations, v)
}

// checkOneLeader checks that no two lead now (P1).
func (w *world) checkOneLeader(occasion string) {
	var leaders []string
	for _, s := range w.slots {
		if i := s.running(); i != nil && !i.machine.isPaused() && i.election.IsLeader() {
			w.checkTerms(i.process, i.election.Term())
			leaders = append(leaders, fmt.Sprintf("%s in term %d", i.id, i.election.Term()))
		}
	}
	w.checkOldProgram(leaders)
	if len(leaders) > 1 {
		w.violate("P1, one leader", "%v lead%s", leaders, occasion)
	}
}

// termBegins checks that terms grow (P2). Where the server has lost its data, and its clock was
// set back, they may repeat if who is elected has not heard of the last one.
func (w *world) termBegins(who string, term int64) {
	w.mu.Lock()
	highest := w.highest
	w.highest = max(highest, term)
	mayRepeat := w.forgot && w.setBack
	w.mu.Unlock()
	if term <= 0 || term <= highest && !mayRepeat {
		w.violate("P2, terms grow", "%s leads in term %d after one in term %d", who, term, highest)
	}
}

// checkTerms checks that nobody leads in an earlier term than somebody has (P2).
func (w *world) checkTerms(who string, term int64) {
	w.mu.Lock()
	highest, mayRepeat := w.highest, w.forgot && w.setBack
	w.mu.Unlock()
	if term != 0 && term < highest && !mayRepeat {
		w.violate("P2, terms grow", "%s leads in term %d, and somebody has in term %d", who, term, highest)
	}
}

// checkOldProgram checks that nobody leads while a program has the lock that took it when it was free.
func (w *world) checkOldProgram(leaders []string) {
	w.mu.Lock()
	since := w.oldProgramUntil
	clean := !w.forgot && !w.setBack
	w.mu.Unlock()
	if clean && len(leaders) > 0 && time.Now().Before(since) {
		w.violate("P1, one leader", "%v leads, and the old program has the lock", leaders)
	}
}

// checkDeposed checks that a leader is deposed only if the server has another, or had.
func (i *instance) checkDeposed(held contract.Lease) {
	w, still := i.world, false
	w.host.change(func() {
		r := w.host.record
		still = r.Claim == held.Claim && r.Term == held.Term && w.host.foreign.IsZero()
	})
	elsewhere := slices.ContainsFunc(w.plan.Faults, func(f Fault) bool {
		return slices.Contains(otherLocks, f.Kind) || f.Kind == "primary cut off" || f.Kind == copied
	})
	// A Store that candidates share knows one claim. Where stamps go back, it may take the leader for a copy.
	mistaken := w.plan.Shared && w.setBack
	if still && !elsewhere && !mistaken && !i.slot.link.cutOff.Load() && !i.machine.isDead() {
		w.violate("a leader is deposed for a reason", "%s has lost term %d, and the server says that it leads", i.process, held.Term)
	}
}

// withdrawn notes that the store has answered the withdrawal of a bid.
func (w *world) withdrawn(claim string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.withdrawals[claim] = true
}

// checkWritten checks a change that the server writes in place of a record.
func (w *world) checkWritten(before register.Record, c register.Change) {
	w.mu.Lock()
	withdrawn := w.withdrawals[c.Claim]
	w.mu.Unlock()
	if withdrawn && c.Leads && c.Term != before.Term && len(c.Events) > 0 {
		w.violate("F08, a bid that was withdrawn is never granted", "%s is granted term %d", c.Holder, c.Term)
	}
	if c.Run != nil && (before.Run == nil || before.Run.Term != c.Run.Term) {
		w.checkNote(c.Run)
	}
}
