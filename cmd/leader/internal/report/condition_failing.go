package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// failingWork returns the condition of an election whose work fails or crashes, even though it may
// have a leader most of the time. Otherwise, and for a job, it returns the zero Condition.
func failingWork(key string, found contract.Inspection) Condition {
	if found.LastRun() != nil || found.Next != nil {
		return Condition{}
	}
	// After a stall, the store can grant a bid that its candidate has given up. That term ends
	// unused, so it says nothing about the work. Remove it, so that it does not hide the terms
	// before it. Keep an unused term whose winner seems to have waited for Redis replicas.
	recent := slices.Clone(found.Terms[:min(len(found.Terms), LastTerms)])
	found.Terms = slices.DeleteFunc(recent, func(t contract.TermRecord) bool {
		isLatest := t.Term == found.Term // without it, an earlier term that lacks its end would seem ongoing
		return !isLatest && t.Reason == contract.ReasonUnused && !wasGivenBackAfterWaiting(t)
	})
	if c := cmp.Or(preemption(found), crashLoop(key, found)); c != (Condition{}) {
		return c
	}
	last, _ := lastEnded(found)
	if !found.IsFailing() && !keepsCrashing(found) {
		return Condition{}
	}
	// A task under a lock counts as failed if a step-down or a pause cuts it off.
	requested := ""
	if last.Reason == contract.ReasonFailed && last.By != "" {
		if found.Leader != nil {
			return Condition{}
		}
		requested = fmt.Sprintf(", at the request of %q", last.By)
	}
	if !found.IsFailing() && last.Reason == contract.ReasonExpired {
		return expiringLeases(key, found, 2, cmp.Or(last.Hostname, "the leaders' hosts"))
	}
	return Condition{
		Name: Failing, Severity: Problem,
		Reason: fmt.Sprintf("the term of %q ended at %s (%s)%s", last.InstanceID, timestamp(last.Ended), endOf(last), requested),
		Do:     fmt.Sprintf("read that instance's log on %s. To see whether the work keeps failing, run:\nleader history --key %s", cmp.Or(last.Hostname, "its host"), key),
	}
}

// preemption detects a high-priority instance that keeps taking over and then failing. It returns
// the zero Condition unless all of the following hold:
//   - The previous leader got the lease by making its predecessor step down.
//   - That previous leader's term ended within a minute, and not at anyone's request.
//   - A follower has a higher priority than the current leader, and so may take over again.
//
// The follower's ID is not compared with the previous leader's, because an instance can have a new
// ID after each crash.
func preemption(found contract.Inspection) Condition {
	isPreferred := func(c contract.MemberEntry) bool { return c.Priority > found.Lease.Priority }
	if !IsRenewed(found) || len(found.Terms) < 3 || !slices.ContainsFunc(found.Members, isPreferred) {
		return Condition{}
	}
	short, interrupted := found.Terms[1], found.Terms[2]
	lasted := short.Ended.Sub(short.Began)
	if interrupted.By != short.InstanceID || short.By != "" || short.Ended.IsZero() || lasted >= time.Minute {
		return Condition{}
	}
	return Condition{
		Name: Preempted, Severity: Problem,
		Reason: fmt.Sprintf("%q made %q step down, and then led for only %s (%s)", short.InstanceID, interrupted.InstanceID, text.Duration(lasted), endOf(short)),
		Do:     fmt.Sprintf("read that instance's log on %s, and keep it stopped until it is fixed", short.Hostname),
		Then:   "the leader is no longer preempted. Until then, preemptions continue at increasing intervals",
	}
}
