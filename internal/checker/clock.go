//go:build unix

package checker

import "example.com/leaderelection/internal/sharedclock"

// Now and At read the clock that all times in this package refer to. See package [sharedclock].
var (
	Now = sharedclock.Now
	At  = sharedclock.At
)

// Sample calls query once and records the result. query must read the term before it checks whether
// that term is still current; see observe for the reason.
func (s *Sampler) Sample(query func() (term int64, yes bool)) {
	before := Now()
	term, yes := query()
	s.observe(before, term, yes, Now())
}
