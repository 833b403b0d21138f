package register

import (
	"time"

	"example.com/leaderelection/contract"
)

// Preempted is the last preemption. A candidate that crashes as soon as it leads would interrupt a healthy leader
// after each restart. It remembers nothing, and may have a new name each time. So the record does, by its priority.
//
// How its term ended is of no interest: who has to preempt again so soon has not lasted.
type Preempted struct {
	Priority int // of who asked
	At       time.Time
	Wait     time.Duration // for so long, only a higher priority preempts

	Unknown string `json:"-"` // see Marshal
}

const (
	provenAfter = time.Minute // a leader has not crashed at once; it is the first Wait, too
	longestWait = 32 * time.Minute
)

// holdsBack reports whether a bid must not preempt yet. At may be ahead: a clock went back, or is another candidate's.
func (p *Preempted) holdsBack(bid contract.Bid, now time.Time) bool {
	return p != nil && bid.Priority <= p.Priority && now.Sub(p.At).Abs() < p.Wait
}

// next is the note of one more preemption.
func (p *Preempted) next(bid contract.Bid, now time.Time) *Preempted {
	wait := provenAfter
	if p != nil {
		wait = min(2*p.Wait, longestWait)
	}
	return &Preempted{Priority: bid.Priority, At: now, Wait: wait}
}

// prove drops the note once a leader of that priority has lasted.
func (c *Change) prove(now time.Time) {
	if c.Preempted != nil && c.Priority >= c.Preempted.Priority && now.Sub(c.Since) >= provenAfter {
		c.Preempted = nil
	}
}
