package checker

import "example.com/leaderelection/internal/sharedclock"

// Now and At read the clock that all times in this package refer to. See package [sharedclock].
var (
	Now = sharedclock.Now
	At  = sharedclock.At
)

// Sample calls query once and records the result as a sample. The query function returns the term
// number, and whether the sampled condition (such as "is the leader") holds. It must read the term
// number first and check the condition second, so that a true result shows that the term with that
// number had not ended when the sample started (see Sampler.observe).
func (s *Sampler) Sample(query func() (term int64, yes bool)) {
	before := Now()
	term, yes := query()
	s.observe(before, term, yes, Now())
}
