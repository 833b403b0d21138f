package sqlpool

import (
	"slices"
	"time"
)

const (
	minRoundTrips = 8 // the first calls are slow, because they connect and prepare their statements
	maxRoundTrips = 256
)

// roundTrips holds the durations of the most recent successful calls.
type roundTrips struct {
	recent [maxRoundTrips]time.Duration // a ring buffer
	count  uint64
}

func (r *roundTrips) add(took time.Duration) {
	r.recent[r.count%maxRoundTrips] = took
	r.count++
}

// fastest estimates the distance to the server, and returns 0 if that is not known yet. An average
// would also grow when the server is overloaded, which more connections would make worse.
func (r *roundTrips) fastest() time.Duration {
	if r.count < minRoundTrips {
		return 0
	}
	return slices.Min(r.recent[:min(r.count, maxRoundTrips)])
}
