package simulation

import (
	"fmt"
	"time"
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
