//go:build unix

package checker

import "example.com/leaderelection/internal/sharedclock"

// Now and At are the clock by which all times here are told.
var (
	Now = sharedclock.Now
	At  = sharedclock.At
)

// Sample takes one sample: ask is called once. It must read the term before it
// asks whether that term still lasts; see observe.
func (s *Sampler) Sample(ask func() (term int64, yes bool)) {
	before := Now()
	term, yes := ask()
	s.observe(before, term, yes, Now())
}
