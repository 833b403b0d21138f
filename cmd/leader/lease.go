package main

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/leaderelection"
)

// lease knows when the command has to be dead. The ctx of work says when to begin
// with it; but after a voluntary end that ctx is over, the command uses its
// --grace, and the renewals that go on meanwhile may fail (F04). Then nothing but
// this tells that the lease is about to end under a command that still runs.
//
// It observes the election. Observations may come late, and that only ever makes
// it believe in an earlier end.
type lease struct {
	ttl     time.Duration
	margin  time.Duration // before its end this instance does not lead any more
	reserve time.Duration // the last part of the lease, in which a killed command dies
	after   time.Duration // the part before that, for --after; it is in the margin, too
	changed chan struct{} // has an element after a change
	deposed atomic.Int64  // the last term that ended so: no time is left for its --after

	mu   sync.Mutex
	term int64
	sent time.Time // when the request was sent that the lease in force came from
}

// newLease has twice the library's margin, since here it is for more than clocks: after a
// lease could not be renewed the command gets half of it to end, and half of it to die
// and be buried in, all before anybody else starts.
func newLease(ttl time.Duration) *lease {
	return &lease{ttl: ttl, margin: ttl / 5, reserve: ttl / 10, changed: make(chan struct{}, 1)}
}

// Observe notes when the request was sent that the lease in force came from: it
// lasts a TTL from then (F05).
func (l *lease) Observe(event leaderelection.Event) {
	var sent time.Time
	switch {
	case event.Kind == leaderelection.Elected || event.Kind == leaderelection.Renewed:
		sent = event.Sent
	case event.Kind == leaderelection.ReleaseFailed && errors.Is(event.Err, leaderelection.ErrDeposed):
		// While draining: somebody else may lead by now, and it has to be dead.
		sent = event.Time.Add(l.reserve - l.ttl)
	default:
		return
	}
	l.mu.Lock()
	l.term, l.sent = event.Term, sent
	l.mu.Unlock()
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// until returns when everything must be over that is done in a term's name. ok is false as
// long as nothing has been observed of that term.
func (l *lease) until(term int64) (end time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sent.Add(l.ttl - l.reserve), l.term == term
}
