package replicasim

import (
	"fmt"
	"slices"
	"time"
)

// An overlap is a time in which two instances hold leases of one election, and the same limits explain that.
type overlap struct {
	text    string
	excuses []string
	span
}

// checkOverlap judges each pair of leases on its own, so an excuse must hold for as long as the overlap does.
func (r *run) checkOverlap(l, other *lease) {
	first := min(l.holder.name, other.holder.name)
	second := max(l.holder.name, other.holder.name)
	excuses := r.excusesFor(l, other)
	o := overlap{
		text:    fmt.Sprintf("%s and %s both hold the lease of %s", first, second, l.election),
		excuses: excuses,
		span:    span{from: r.now, to: min(l.end(), other.end())},
	}
	if len(excuses) == 0 {
		// When two leaders meet on one server, one of them is deposed only at its next renewal. The new
		// lease inherits nothing, so that renewal must fail. The manual's durations exclude this time.
		r.report(violation{property: safety, text: o.text, excuses: other.excuses})
		return
	}
	l.excuses = excuses
	other.excuses = excuses
	o = r.recordOverlap(o)
	v := violation{property: safety, text: o.text, excuses: lastingFor(o.to-o.from, excuses)}
	if len(v.excuses) < len(o.excuses) {
		v.text += ", for longer than the manual says"
	}
	r.report(v)
}

// excusesFor returns the limits that explain why a new lease overlaps another.
func (r *run) excusesFor(l, other *lease) []string {
	if other.previous != nil && l.sent < other.moved { // the response to l may have waited for replicas
		return r.excuseOverlap(*l, *other, *other.previous)
	}
	return r.excuseOverlap(*l, *other)
}

// recordOverlap returns the overlap that o continues, extended by o. If the excuses have changed, a new
// overlap begins where the earlier one ends.
func (r *run) recordOverlap(o overlap) overlap {
	for i, earlier := range slices.Backward(r.overlaps) {
		if earlier.text != o.text || earlier.to < o.from {
			continue
		}
		if slices.Equal(earlier.excuses, o.excuses) {
			r.overlaps[i].to = max(earlier.to, o.to)
			return r.overlaps[i]
		}
		o.from = earlier.to
		break
	}
	r.overlaps = append(r.overlaps, o)
	return o
}

// lastingFor returns those of the named limits that allow an overlap of the given length.
func lastingFor(d time.Duration, names []string) []string {
	names = slices.Clone(names)
	for _, known := range allLimits {
		if known.longest > 0 && d > known.longest {
			names = slices.DeleteFunc(names, func(name string) bool { return name == known.name })
		}
	}
	return names
}
