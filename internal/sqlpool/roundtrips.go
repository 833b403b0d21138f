package sqlpool

import (
	"slices"
	"time"
)

const (
	minRoundTrips = 8 // the first calls are slow, because they connect and prepare their statements
	maxRoundTrips = 256
	maxCommits    = 16 // commits are much rarer than reads
)

// roundTrips holds the durations of the most recent successful calls, oldest first.
type roundTrips []time.Duration

func (r *roundTrips) add(took time.Duration, limit int) {
	if len(*r) == limit {
		*r = slices.Delete(*r, 0, 1)
	}
	*r = append(*r, took)
}

// fastest estimates how long a call takes without contention, and returns 0 if that is not known yet.
// An average would also grow when the server is overloaded, which more connections would make worse.
func (r *roundTrips) fastest() time.Duration {
	if len(*r) < minRoundTrips {
		return 0
	}
	return slices.Min(*r)
}
