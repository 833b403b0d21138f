package report

import (
	"fmt"
	"time"

	"example.com/leaderelection/contract"
)

// SinceRenewal returns the time since the leader, which must exist, last renewed its lease.
func SinceRenewal(i contract.Inspection) time.Duration {
	return max(0, i.Now.Sub(i.Leader.LastHeartbeat))
}

// IsRenewed reports whether the election has a leader that uses this library, and so renews a
// lease. Another program that holds the election's lock has no term number.
func IsRenewed(i contract.Inspection) bool {
	leader := i.Reported().Leader
	return leader != nil && leader.Term != 0
}

// expiryWarning returns a warning if the store still names a leader, but the report omits that
// leader because its lease has expired according to the timestamps that the leader wrote. The
// leader may have crashed, or its clock may be wrong. expiryWarning returns "" if there is no such
// leader.
func expiryWarning(i contract.Inspection) string {
	if i.Expired == nil || i.Leader == nil {
		return ""
	}
	return fmt.Sprintf("%q last renewed its lease at %s, by its own clock. If it is still running, compare that clock with this machine's",
		i.Leader.InstanceID, timestamp(i.Leader.LastHeartbeat))
}

// IsLate reports whether the leader has gone without a renewal for two thirds of its TTL, or for a
// minute. By default, a leader renews after at most a third of its TTL or three seconds.
func IsLate(i contract.Inspection) bool {
	return IsRenewed(i) && SinceRenewal(i) >= min(i.Lease.TTL/3*2, contract.Silence)
}
