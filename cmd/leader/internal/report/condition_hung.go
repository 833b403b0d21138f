package report

import (
	"cmp"
	"fmt"

	"example.com/leaderelection/contract"
)

// HasHungWork reports whether the lease is kept for work that has not stopped in time. An instance that
// no longer renews that lease has probably been stopped.
func HasHungWork(found contract.Inspection) bool {
	return found.Lease.DrainOverdue && IsRenewed(found) && !IsLate(found)
}

// hungWork returns the condition for which [HasHungWork] is true, or the zero Condition.
func hungWork(found contract.Inspection) Condition {
	if !HasHungWork(found) {
		return Condition{}
	}
	host := cmp.Or(found.Leader.Hostname, "an unknown host")
	return Condition{
		Name: NotStopping, Severity: Problem,
		Reason: fmt.Sprintf("the work of %q on %s has not stopped in time, and no other instance can lead until it does", found.Leader.InstanceID, host),
		Do:     fmt.Sprintf("read that instance's log. If the work hangs, stop its processes on %s", host),
		Then:   "a candidate can be elected within one --ttl, unless the election is paused",
	}
}
