package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// latestTerms is the number of terms needed to detect a preemption: the current term, the
// preempting instance's short term, and the term that was preempted.
const latestTerms = 3

// inspect reads the election and its latest terms into e.inspection, without affecting the
// election.
func (e *target) inspect(ctx context.Context) {
	e.inspection, e.inspectErr = e.store.Inspect(ctx, e.Config.RedisKeyName, latestTerms)
	e.inspectedAt = time.Now()
}

// checkElection reads the election again after the other checks, and reports its current state.
func checkElection(ctx context.Context, e *target, r *Result) {
	if e.inspect(ctx); e.inspectErr != nil {
		r.unknown("the current leader", e.inspectErr, "see the other checks")
		if e.probe.err == nil && isUnanswered(e.inspectErr) { // the other checks may all have passed
			r.fail("it is also unknown whether this election can grant a lease", timeoutRemedy)
		}
		return
	}
	now, key := e.inspection, e.Config.RedisKeyName
	switch {
	case now.Leader != nil && now.Leader.Term == 0:
		r.note("%q is held by %q, which does not use term numbers", key, now.Leader.InstanceID)
	case isRenewed(now):
		r.note("%q is led by %q in term %d", key, now.Leader.InstanceID, now.Leader.Term)
	case now.Term == 0:
		r.note("the store has no record of any term of %q", key)
	default:
		r.note("%q has no leader; the last term was %d", key, now.Term)
	}
	for _, b := range e.blockers() {
		r.addCause(b.status, b.cause)
	}
	for _, c := range []cause{e.otherDB, e.clockOffset()} {
		if c.why != "" {
			r.addCause(Warn, c)
		}
	}
	if others := len(now.Present); others > 0 {
		r.note("followers: %d", others)
	}
	if now.Warning != "" {
		r.warn(now.Warning, "see the other checks")
	}
}

// blocker is a state of the election, rather than of the store, that prevents a candidate from
// being elected: a pause, a quarantine or a very long lease.
type blocker struct {
	status Status
	cause
}

// maxNormalWait returns the longest time that candidates can plausibly have to wait for a lease. A
// longer wait suggests a mistyped --ttl.
func (e *target) maxNormalWait() time.Duration { return max(e.Config.LockTTL, time.Minute) }

// blockers returns the conditions that currently prevent a new leader from being elected. Examples
// are a pause by an operator and a quarantine, which is the wait after the store may have lost
// data. A pause is listed first, because it needs an operator's attention.
func (e *target) blockers() (all []blocker) {
	now, key := e.inspection, text.Argument(e.Config.RedisKeyName)
	remaining, endCommand := text.Duration(now.Remaining), "leader end-quarantine --key "+key+" --others-are-gone"
	if now.Pause != nil {
		all = append(all, blocker{Warn, pauseCause(*now.Pause, now.Now, key)})
	}
	quarantined := now.Verdict == contract.Quarantined
	switch isLong := now.Remaining > e.maxNormalWait(); {
	case isLong && (quarantined || isRenewed(now) && now.Remaining > now.Lease.TTL):
		all = append(all, blocker{Fail, cause{
			fmt.Sprintf("a quarantine blocks all candidates for up to another %s. The store is new or may have lost data, and an instance has used a --ttl of %s or more, possibly by mistake", remaining, text.Duration(now.TTL)),
			"stop every instance that uses that --ttl, and correct the setting. Once you are sure that they have all exited, run:\n" + endCommand,
			"a candidate can be elected immediately"}})
	case quarantined:
		all = append(all, blocker{Warn, cause{
			fmt.Sprintf("a quarantine blocks all candidates for another %s, because this election or its store is new or has lost data, and a previous leader may still be running", remaining),
			"wait. If the quarantine keeps restarting, the store is repeatedly losing data: check its log", "a candidate can be elected in " + remaining}})
	case isLong && isRenewed(now) && sinceRenewal(now) > e.Config.LockTTL:
		all = append(all, blocker{Warn, cause{
			fmt.Sprintf("%q has a --ttl of %s and has not renewed its lease for %s. If it has died, no leader can be elected for up to another %s", now.Leader.InstanceID, text.Duration(now.Lease.TTL), text.Duration(sinceRenewal(now)), remaining),
			"check whether it is still running on " + now.Leader.Hostname + ". If so, stop it and correct its --ttl. If you are sure that it has exited, run:\n" + endCommand, "a candidate can be elected immediately"}})
	}
	return all
}

// backoffSuffix follows the instance's ID in the By field of a pause that package register has
// started as a backoff. The stored record does not distinguish the two in any other way.
const backoffSuffix = ", whose work ended at once"

// pauseCause explains a pause of the election key, which must be quoted for a shell.
func pauseCause(p contract.Pause, now time.Time, key string) cause {
	until := "it is resumed"
	if !p.Until.IsZero() {
		until = text.Time(p.Until, now)
	}
	if id, isBackoff := strings.CutSuffix(p.By, backoffSuffix); isBackoff {
		return cause{
			why: fmt.Sprintf("the work of %q exited right after it started, so the election is paused until %s to prevent a restart loop", id, until),
			do:  "read that instance's log to find out why the work exited. The pause ends automatically",
		}
	}
	return cause{
		fmt.Sprintf("%q paused the election at %s, until %s", p.By, text.Time(p.Since, now), until),
		"when the pause is no longer needed, run:\nleader resume --key " + key, "a candidate can be elected immediately"}
}

// sinceRenewal returns the time since the leader last renewed its lease.
func sinceRenewal(i contract.Inspection) time.Duration {
	return max(0, i.Now.Sub(i.Leader.LastHeartbeat))
}

// isRenewed reports whether the election has a leader that uses this library and has renewed its
// lease within its TTL.
func isRenewed(i contract.Inspection) bool {
	return i.Leader != nil && i.Leader.Term != 0 && sinceRenewal(i) <= i.Lease.TTL
}

// isLapsed reports whether the store still shows a leader that uses this library but has not
// renewed its lease within its TTL.
func isLapsed(i contract.Inspection) bool {
	return i.Leader != nil && i.Leader.Term != 0 && !isRenewed(i)
}
