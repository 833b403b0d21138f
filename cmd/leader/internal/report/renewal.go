package report

import (
	"time"

	"example.com/leaderelection/contract"
)

// SinceRenewal returns the time since the leader, which must exist, last renewed its lease.
func SinceRenewal(i contract.Inspection) time.Duration {
	return max(0, i.Now.Sub(i.Leader.LastHeartbeat))
}

// IsRenewed reports whether the election has a leader that uses this library and has renewed its
// lease within its TTL.
func IsRenewed(i contract.Inspection) bool {
	return i.Leader != nil && i.Leader.Term != 0 && SinceRenewal(i) <= i.Lease.TTL
}

// IsLapsed reports whether the store still shows a leader that uses this library but has not
// renewed its lease within its TTL. That happens in a store without a clock.
func IsLapsed(i contract.Inspection) bool {
	return i.Leader != nil && i.Leader.Term != 0 && !IsRenewed(i)
}

// isLed reports whether the election has a leader whose lease or lock is in effect.
func isLed(i contract.Inspection) bool { return i.Leader != nil && !IsLapsed(i) }

// IsLate reports whether the leader has gone without a renewal for two thirds of its TTL, or for a
// minute. By default, a leader renews after at most a third of its TTL or three seconds.
func IsLate(i contract.Inspection) bool {
	return i.Leader != nil && i.Leader.Term != 0 && SinceRenewal(i) >= min(i.Lease.TTL/3*2, contract.Silence)
}
