package leaderelection

import (
	"errors"
	"slices"
	"strings"
	"time"

	"example.com/leaderelection/internal/errkind"
)

// outage decides which failures of the store are logged. The first error is often only a symptom,
// such as a connection that a restart has closed, so each new cause is logged too. The zero outage
// means that the store works.
type outage struct {
	active   bool
	asLeader bool // the failing requests are renewals, not bids

	logged  []string // the causes logged so far, the most recent last
	current string   // the cause of the latest failure
	since   instant  // all failures since then have had that cause
}

// Causes that alternate, or that differ every time, must not flood the log. So a cause that was
// logged before, and any cause after the first maxCauses, is logged only once it has persisted for
// lastingCause.
const (
	maxCauses    = 8
	lastingCause = time.Minute
)

// record records a failed request and reports whether to log it.
func (o *outage) record(err error, asLeader bool, now instant) (log bool) {
	if !o.active || o.asLeader != asLeader {
		*o = outage{active: true, asLeader: asLeader}
	}
	cause := causeOf(err)
	if cause != o.current {
		o.current, o.since = cause, now
	}
	isNew := len(o.logged) < maxCauses && !slices.Contains(o.logged, cause)
	if isNew || cause != o.logged[len(o.logged)-1] && now.since(o.since) >= lastingCause {
		o.logged = append(o.logged[max(0, len(o.logged)-maxCauses):], cause)
		return true
	}
	return false
}

// end resets the outage, and reports whether one was in progress.
func (o *outage) end() (wasActive bool) {
	wasActive, *o = o.active, outage{}
	return wasActive
}

// causeOf returns a key that is equal for errors with the same cause. It omits words with digits,
// because ports, addresses, process IDs and durations differ from one attempt to the next.
func causeOf(err error) string {
	words := slices.DeleteFunc(strings.Fields(errkind.Cause(err)), func(word string) bool {
		return strings.ContainsAny(word, "0123456789")
	})
	var timeout interface{ Timeout() bool }
	switch {
	case isPermanent(err): // a store may later classify the same error as permanent, which is worth logging
		return "permanent: " + strings.Join(words, " ")
	case errors.Is(err, ErrStoreStalled), errors.As(err, &timeout) && timeout.Timeout():
		return "timeout" // a silent store yields several errors, depending on whose timer fires first
	default:
		return strings.Join(words, " ")
	}
}
