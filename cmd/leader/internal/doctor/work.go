package doctor

import (
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// failedRun is zero unless the last run of a job has failed, and nobody is at the next one.
func (e *target) failedRun() cause {
	now := e.inspection
	run := now.LastRun()
	if run == nil || !run.Failed || isRenewed(now) {
		return cause{}
	}
	why := fmt.Sprintf("the last run of this job has failed, by %q on %s; it began at %s", run.InstanceID, run.Hostname, text.Time(run.Began, now.Now))
	if run.Result != "" {
		why += ": " + run.Result
	}
	return cause{why: why, do: "read the job's log there. To run it again now, add --retry-failed to leader once"}
}

// interruption is zero unless an instance took the lead from the last leader, gave it up at once, and may do so again.
// It may have another name after each crash, so its priority tells whether it is still there.
func (e *target) interruption() cause {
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
		do:   fmt.Sprintf("read its log on %s. Stop it until it is mended", short.Hostname),
		then: "the leader is left alone. Until then, it is interrupted again, less and less often",
	}
}

// lately is for how long a lost lease is worth a word.
const lately = 15 * time.Minute

// lostLease is zero unless the term before this one has run out lately.
func (e *target) lostLease() cause {
	now := e.inspection
	if !isRenewed(now) || len(now.Terms) < 2 || now.Terms[1].Reason != contract.ReasonExpired || now.Now.Sub(now.Terms[1].Ended) > lately {
		return cause{}
	}
	lost := now.Terms[1]
	return cause{
		why: fmt.Sprintf("%q has lost its lease at %s: it was killed, stood still, could not reach the store, or its clock jumped", lost.InstanceID, text.Time(lost.Ended, now.Now)),
		do:  fmt.Sprintf("nothing, if that was once. Its log on %s says why, in the line \"the term has ended\". Without that line, it was killed", lost.Hostname),
	}
}
