package register

import (
	"time"

	"example.com/leaderelection/contract"
)

// Preempted records the last preemption, in order to back off the next one. A candidate that
// crashes as soon as it leads would otherwise interrupt a healthy leader after every restart. Such
// a candidate remembers nothing and may have a new name each time, so the record tracks it by its
// priority.
//
// How the candidate's term ended is irrelevant: a candidate that needs to preempt again so soon did
// not last.
type Preempted struct {
	Priority int // the priority of the preempting candidate
	At       time.Time
	Wait     time.Duration // for this long after At, only a higher priority can preempt

	Unknown string `json:"-"` // see Marshal
}

const (
	stableAfter    = time.Minute // how long a leader must last to count as stable; also the first Wait
	maxPreemptWait = 32 * time.Minute
)

// blocks reports whether the bid must not preempt yet. At can be in the future if a clock was set
// back or At came from another candidate's clock.
func (p *Preempted) blocks(bid contract.Bid, now time.Time) bool {
	return p != nil && bid.Priority <= p.Priority && now.Sub(p.At).Abs() < p.Wait
}

// next returns the Preempted to store for a new preemption, which doubles the wait.
func (p *Preempted) next(bid contract.Bid, now time.Time) *Preempted {
	wait := stableAfter
	if p != nil {
		wait = min(2*p.Wait, maxPreemptWait)
	}
	return &Preempted{Priority: bid.Priority, At: now, Wait: wait}
}

// clearPreemptedIfStable clears Preempted once a leader with at least that priority has lasted for
// stableAfter.
func (c *Change) clearPreemptedIfStable(now time.Time) {
	if c.Preempted != nil && c.Priority >= c.Preempted.Priority && now.Sub(c.Since) >= stableAfter {
		c.Preempted = nil
	}
}
