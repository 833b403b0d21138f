package doctor

import (
	"context"
	"fmt"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// latestTerms are enough to see an interruption: the present term, a short one, and the one that had to end for it.
const latestTerms = 3

// inspect reads the election, with its latest terms. That disturbs nobody.
func (e *target) inspect(ctx context.Context) {
	e.inspection, e.inspectErr = e.store.Inspect(ctx, e.Config.RedisKeyName, latestTerms)
	e.inspectedAt = time.Now()
}

// election says how it stands, after all that was done.
func election(ctx context.Context, e *target, r *Result) {
	if e.inspect(ctx); e.inspectErr != nil {
		r.unknown("who leads", e.inspectErr, "see the other checks")
		if e.played.err == nil && isUnanswered(e.inspectErr) { // no other check may have said it
			r.fail("nor whether this election grants a lease", lateRemedy)
		}
		return
	}
	now, key := e.inspection, e.Config.RedisKeyName
	switch {
	case now.Leader != nil && now.Leader.Term == 0:
		r.note("%q is held by %q, which has no terms", key, now.Leader.InstanceID)
	case isRenewed(now):
		r.note("%q is led by %q, in term %d", key, now.Leader.InstanceID, now.Leader.Term)
	case now.Term == 0:
		r.note("the store knows of no term of %q", key)
	default:
		r.note("nobody leads %q; the last term was %d", key, now.Term)
	}
	for _, wait := range e.waits() {
		r.because(wait.status, wait.cause)
	}
	for _, c := range []cause{e.twin, e.wrongClock()} {
		if c.why != "" {
			r.because(Warn, c)
		}
	}
	if others := len(now.Present); others > 0 {
		r.note("candidates beside the leader: %d", others)
	}
	if now.Warning != "" {
		r.warn(now.Warning, "see the other checks")
	}
}

// wait is a reason of the election's own why nobody is elected.
type wait struct {
	status Status
	cause
}

// usual is the longest wait that is no sign of a mistyped --ttl.
func (e *target) usual() time.Duration { return max(e.Config.LockTTL, time.Minute) }

// waits are those that there are, the one that needs somebody first.
func (e *target) waits() (all []wait) {
	now, key := e.inspection, text.Argument(e.Config.RedisKeyName)
	left, ends := text.Duration(now.Remaining), "leader end-quarantine --key "+key+" --others-are-gone"
	if p := now.Pause; p != nil {
		until := "somebody resumes"
		if !p.Until.IsZero() {
			until = text.Time(p.Until, now.Now)
		}
		all = append(all, wait{Warn, cause{
			fmt.Sprintf("%q has had it paused since %s, until %s", p.By, text.Time(p.Since, now.Now), until),
			"once the reason for the pause is over:\nleader resume --key " + key, "a candidate can be elected at once"}})
	}
	quarantined := now.Verdict == contract.Quarantined
	switch isLong := now.Remaining > e.usual(); {
	case isLong && (quarantined || isRenewed(now) && now.Remaining > now.Lease.TTL):
		all = append(all, wait{Fail, cause{
			fmt.Sprintf("a quarantine lasts for up to %s more. The store is new or may have lost data, and some instance has had a --ttl of %s or more, perhaps by mistake", left, text.Duration(now.TTL)),
			"stop each instance with that --ttl, and correct it. Once you are sure that they have ended:\n" + ends,
			"a candidate can be elected at once"}})
	case quarantined:
		all = append(all, wait{Warn, cause{
			fmt.Sprintf("nobody may lead for another %s: this election or its store is new, or has lost data, and an old leader may still run", left),
			"wait. If the wait begins anew, the store loses data again and again: look at its log", "a candidate can be elected in " + left}})
	case isLong && isRenewed(now) && silenceOf(now) > e.Config.LockTTL:
		all = append(all, wait{Warn, cause{
			fmt.Sprintf("%q has a --ttl of %s, and has not renewed its lease for %s. If it has died, nobody is elected for up to %s more", now.Leader.InstanceID, text.Duration(now.Lease.TTL), text.Duration(silenceOf(now)), left),
			"see whether it still runs on " + now.Leader.Hostname + ". If so, stop it, and correct its --ttl. If you are sure that it has ended:\n" + ends, "a candidate can be elected at once"}})
	}
	return all
}

// silenceOf is how long ago the leader has renewed its lease.
func silenceOf(i contract.Inspection) time.Duration { return max(0, i.Now.Sub(i.Leader.LastHeartbeat)) }

// isRenewed reports whether a leader of this library has renewed its lease within its TTL.
func isRenewed(i contract.Inspection) bool {
	return i.Leader != nil && i.Leader.Term != 0 && silenceOf(i) <= i.Lease.TTL
}

// isLapsed reports whether the store shows a leader that has not.
func isLapsed(i contract.Inspection) bool {
	return i.Leader != nil && i.Leader.Term != 0 && !isRenewed(i)
}
