package doctor

import (
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// failedRun returns a cause if the job's last run failed. It returns the zero cause if there is no
// failed run or the next run is in progress.
func (e *target) failedRun() cause {
	now := e.inspection
	run := now.LastRun()
	if run == nil || !run.Failed || isRenewed(now) {
		return cause{}
	}
	why := fmt.Sprintf("the last run of this job failed (run by %q on %s, started at %s)", run.InstanceID, run.Hostname, text.Time(run.Began, now.Now))
	if run.Result != "" {
		why += ": " + run.Result
	}
	return cause{why: why, do: "read the job's log on that host. To rerun the job now, add --retry-failed to leader once"}
}

// preemption detects a high-priority instance that keeps taking over and then failing. It returns a
// cause if all of the following hold, and the zero cause otherwise:
//   - The previous leader got the lease by making its predecessor step down.
//   - That previous leader's term ended within a minute, and not at anyone's request.
//   - A follower has a higher priority than the current leader, and so may take over again.
//
// The follower's ID is not compared with the previous leader's, because an instance can have a new
// ID after each crash.
func (e *target) preemption() cause {
	now := e.inspection
	isPreferred := func(c contract.Presence) bool { return c.Priority > now.Lease.Priority }
	if !isRenewed(now) || len(now.Terms) < latestTerms || !slices.ContainsFunc(now.Present, isPreferred) {
		return cause{}
	}
	short, interrupted := now.Terms[1], now.Terms[2]
	lasted := short.Ended.Sub(short.Began)
	if interrupted.By != short.InstanceID || short.By != "" || short.Ended.IsZero() || lasted >= time.Minute {
		return cause{}
	}
	return cause{
		why:  fmt.Sprintf("%q made %q step down, and then led for only %s (%s)", short.InstanceID, interrupted.InstanceID, text.Duration(lasted), short.Reason),
		do:   fmt.Sprintf("read that instance's log on %s, and keep it stopped until it is fixed", short.Hostname),
		then: "the leader is no longer preempted. Until then, preemptions continue at increasing intervals",
	}
}

// lostLeaseWindow is how long after a lease has expired the doctor still reports it.
const lostLeaseWindow = 15 * time.Minute

// lostLease returns a cause if the previous leader's lease expired within lostLeaseWindow, and the
// zero cause otherwise.
func (e *target) lostLease() cause {
	now := e.inspection
	if !isRenewed(now) || len(now.Terms) < 2 || now.Terms[1].Reason != contract.ReasonExpired || now.Now.Sub(now.Terms[1].Ended) > lostLeaseWindow {
		return cause{}
	}
	lost := now.Terms[1]
	return cause{
		why: fmt.Sprintf("%q lost its lease at %s. Possible causes are a killed or frozen process, an unreachable store and a clock jump", lost.InstanceID, text.Time(lost.Ended, now.Now)),
		do:  fmt.Sprintf("no action needed if this happened only once. For the cause, find the line \"term ended\" in its log on %s. If that line is missing, the process was killed", lost.Hostname),
	}
}
