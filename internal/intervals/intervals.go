// Package intervals derives an election's safety margin and heartbeat from its configuration. The
// election and leader doctor share it so that they agree on those values.
package intervals

import "time"

// Margin is how long before the end of its lease a leader stops to lead, unless WithSafetyMargin says otherwise.
func Margin(ttl time.Duration) time.Duration { return ttl / 10 }

// Heartbeat is the time between two renewals: the configured one, but two must fit into a lease. A single lost
// packet would end it otherwise.
func Heartbeat(configured, ttl, margin time.Duration) time.Duration {
	return min(configured, (ttl-margin)/2)
}

// WrongClock is a difference between two clocks that people are told of. No promise depends on it.
const WrongClock = time.Minute
