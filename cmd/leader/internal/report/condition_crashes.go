package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/leaderelection/contract"
)

// keepsCrashing reports whether the last two leaders both died or lost their leases soon after
// being elected, and no leader has lasted longer since. A single crash is an ordinary failover.
func keepsCrashing(found contract.Inspection) bool {
	probation, crashes := contract.Probation*found.TTL, 0
	for _, t := range found.Terms {
		switch {
		case crashes == 2:
		case cmp.Or(t.Ended, found.Now).Sub(t.Began) >= probation:
			return false
		case t.Reason == contract.ReasonDied, t.Reason == contract.ReasonExpired:
			crashes++
		case !t.Ended.IsZero():
			return false
		}
	}
	return crashes == 2
}

// A crash loop is crashLoopTerms crashes in a row, each within stableTerm of the term's start.
const (
	crashLoopTerms = 3
	stableTerm     = 10 * time.Minute
)

// crashLoop returns the condition of an election in a crash loop, or else the zero Condition.
//
// The loop is over when the current leader has lasted twice as long as the longest of the crashed
// terms. That required time is capped at stableTerm, but is never less than the probation time. The
// probation time is how long any leader must lead before its work counts as healthy:
// contract.Probation times the TTL. A fixed time would either miss a slow loop, or report a fast
// loop long after its end. The loop is also over when there has been no leader for the probation
// time, because the missing leader is then the problem to report.
func crashLoop(key string, found contract.Inspection) Condition {
	ended := pastTerms(found)
	if found.IsJob() || len(ended) < crashLoopTerms {
		return Condition{}
	}
	var longest time.Duration
	var hosts []string
	for _, t := range ended[:crashLoopTerms] {
		if !isEarlyCrash(t, found.TTL) {
			return Condition{}
		}
		longest = max(longest, t.Ended.Sub(t.Began))
		hosts = append(hosts, cmp.Or(t.Hostname, t.InstanceID))
	}
	probation := max(contract.Probation*found.TTL, min(2*longest, stableTerm))
	if found.Leader != nil && found.Now.Sub(found.Leader.StartedAt) >= probation {
		return Condition{}
	}
	last := ended[0]
	if found.Leader == nil && found.Now.Sub(last.Ended) >= contract.Probation*found.TTL {
		return Condition{}
	}
	slices.Sort(hosts)
	where := strings.Join(slices.Compact(hosts), ", ")
	if last.Reason == contract.ReasonExpired {
		return expiringLeases(key, found, crashLoopTerms, where)
	}
	return Condition{
		Name: Failing, Severity: Problem,
		Reason: fmt.Sprintf("the last %d leaders have crashed (on %s). The term of %q ended at %s (%s)",
			crashLoopTerms, where, last.InstanceID, timestamp(last.Ended), endOf(last)),
		Do: fmt.Sprintf("read the logs on %s. To see how each term ended, run:\nleader history --key %s", where, key),
	}
}

// expiringLeases returns the condition of an election in which several terms have ended early, the
// last of them by expiry. It does not blame the work, because an outage of the store leaves the same
// history as a crash.
func expiringLeases(key string, found contract.Inspection, terms int, where string) Condition {
	last, _ := lastEnded(found)
	return Condition{
		Name: Unstable, Severity: Problem,
		Reason: fmt.Sprintf("the last %d leaders lost contact with the store or crashed. The lease of %q expired at %s",
			terms, last.InstanceID, timestamp(last.Ended)) + replicasHint(found),
		Do: fmt.Sprintf("check whether the store was unavailable then, and read the logs on %s. To see how each term ended, run:\nleader history --key %s", where, key),
	}
}

// isEarlyCrash reports whether the leader's process or its work failed within stableTerm.
func isEarlyCrash(t contract.TermRecord, ttl time.Duration) bool {
	lasted := t.Ended.Sub(t.Began)
	switch t.Reason {
	case contract.ReasonExpired:
		return lasted <= stableTerm+ttl // the lease expires up to one TTL after the crash
	case contract.ReasonDied, contract.ReasonFailed, contract.ReasonStuck:
		return lasted <= stableTerm
	default:
		return false
	}
}
