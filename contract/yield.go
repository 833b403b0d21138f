package contract

import "time"

// A Yield is the part of a [Bid] that lets the store delay a grant after failed terms, so that a
// healthy host gets the lease first. The candidate times the wait on its own monotonic clock. The zero
// Yield permits no delay.
type Yield struct {
	Limit  time.Duration // the longest wait that the candidate accepts
	Term   int64         // State.Term of the last response with State.Yielding
	Waited time.Duration // the time since the first such response for Term
}

// Yielding explains why a candidate must wait although the lease is free. See [Yield].
type Yielding struct {
	// FailedHosts has the hosts whose recent terms have failed. It can be empty for a job that waits
	// only because its last run was delayed.
	FailedHosts []string
}
