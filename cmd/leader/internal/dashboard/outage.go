package dashboard

import (
	"errors"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/errkind"
)

// staleAfter is how long a read counts as current, as in page/state.js.
const staleAfter = 3 * time.Second

// inOutage reports whether the last good read is no longer current. The cause can be the store, or
// that this process was frozen. The caller must hold h.mu.
func (h *hub) inOutage() bool {
	return !h.read.IsZero() && h.now().Sub(h.read) > staleAfter
}

// recordRead records a good read at the given time by the store's clock. A read that ends an outage
// says only that the store responds, so each election is lost until it has been read again. The
// caller must hold h.mu.
func (h *hub) recordRead(now time.Time) {
	endsOutage := h.inOutage()
	previous := h.read
	h.skew = time.Until(now)
	h.read = now.UTC()
	if !endsOutage {
		return
	}
	h.recovered = time.Now()
	for _, e := range h.elections {
		// A group that is already lost needs this too, because it can be read again before its shards.
		e.spreadLost = earliest(e.spreadLost, previous)
		if e.row != nil && e.last.Error == "" && e.last.Lost.IsZero() {
			e.last.Lost = previous
			h.set(&e.row, e.last)
		}
		e.pollNow()
	}
}

// recordError records a store error for the pages' banner. The banner keeps its text while the cause
// is the same, because a screen reader repeats each change. The caller must hold h.mu.
func (h *hub) recordError(err error) {
	if cause := causeOf(err); cause != h.cause {
		h.cause = cause
		h.lastError = report.StoreProblem(err)
	}
}

// A cause is a store error without the details that differ between requests, such as the election
// and the port of the connection.
type cause struct {
	kind errkind.Kind
	text string // of the innermost error, if the kind is errkind.Other
}

func causeOf(err error) cause {
	if kind := stores.KindOf(err); kind != errkind.Other {
		return cause{kind: kind}
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return cause{text: err.Error()}
}
