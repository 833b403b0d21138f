package report

import (
	"cmp"
	"fmt"

	"example.com/leaderelection/contract"
)

// hungWork returns the condition of an election whose lease is kept for work that has not stopped in
// time, or the zero Condition. An instance that no longer renews that lease has probably been stopped.
func hungWork(found contract.Inspection) Condition {
	if !found.Lease.DrainOverdue || !IsRenewed(found) || IsLate(found) {
		return Condition{}
	}
	host := cmp.Or(found.Leader.Hostname, "an unknown host")
	return Condition{
		Name: NotStopping, Severity: Problem,
		Reason: fmt.Sprintf("the work of %q on %s has not stopped in time, and no other instance can lead until it does", found.Leader.InstanceID, host),
		Do:     fmt.Sprintf("read that instance's log. If the work hangs, stop its process on %s", host),
		Then:   "a candidate can be elected within one --ttl, unless the election is paused",
	}
}
