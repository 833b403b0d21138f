package sharding

import "time"

// health is the history of one shard's work on one member. It keeps a member on which the work
// fails from taking the shard away from a healthy leader again and again.
type health struct {
	started, ended time.Time // of the latest work
	running        bool
	returned       bool      // the latest work ended without being canceled, or got stuck
	claimed        bool      // another leader was asked to step down for the current or next term
	wastedClaims   int       // consecutive claims after which the work ended early
	avoidUntil     time.Time // until then, other members bid in place of this one
}

// maxAvoidDoublings limits the wait after a wasted claim to 64 LockTTLs.
const maxAvoidDoublings = 5

// end records the end of the work.
func (h *health) end(returned bool, now time.Time, v *view) {
	switch {
	case now.Sub(h.started) >= v.probation():
		h.wastedClaims = 0
	case returned:
		// Only a failure that cost a healthy leader its term lengthens the wait. If the work fails
		// everywhere, the shard should return to its owner soon after the cause is fixed.
		if h.claimed {
			h.wastedClaims++
		}
		h.avoid(now, v)
	}
	h.ended, h.running, h.returned, h.claimed = now, false, returned, false
}

// avoid lets other members bid in place of this one. That lasts long enough for each of them to
// try, because the shard would otherwise circulate among the first few and never reach a healthy
// one.
func (h *health) avoid(now time.Time, v *view) {
	tour := time.Duration(len(v.members)) * v.maxBackoff()
	h.avoidUntil = now.Add(max(tour, 2*v.config.LockTTL<<min(h.wastedClaims, maxAvoidDoublings)))
}

// mayClaim reports whether the member may ask a leader whose term has the given age to step down.
// After its own work has returned, the member waits until that leader has lasted a probation. Work
// that keeps ending frees the shard by itself, and need not be interrupted.
func (h *health) mayClaim(age time.Duration, now time.Time, g group) bool {
	return !now.Before(h.avoidUntil) && (!h.returned || age >= g.probation())
}
