package doctor

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// rehearsal is what came of a term of the doctor's own election.
type rehearsal struct {
	wrote   bool // the store has taken a write
	warning string
	err     error
}

// mostBids is more than it takes, unless the store forgets the election again and again.
const mostBids = 10

// rehearse plays a whole term of the doctor's own election.
func (e *target) rehearse(ctx context.Context) (played rehearsal) {
	me := contract.Candidate{Key: e.own, ID: "leader-doctor", Hostname: e.Config.Hostname, TTL: leaderelection.MinLockTTL, Retry: leaderelection.MinLockTTL}
	for range mostBids {
		claim := rand.Text()
		state, err := e.store.Acquire(ctx, contract.Bid{Candidate: me, Claim: claim})
		if played.err = err; err != nil {
			return played
		}
		played.wrote, played.warning = true, state.Warning
		if state.Verdict == contract.Granted {
			held := contract.Lease{Candidate: me, Claim: claim, Term: state.Term, Since: state.Now}
			if _, played.err = e.store.Renew(ctx, held); played.err == nil { // it is lost if another doctor was quicker
				played.err = e.store.Release(ctx, held, contract.End{Reason: "rehearsed"})
			}
			return played
		}
		played.err = fmt.Errorf("after %d bids, an election that only doctors use is still %v", mostBids, state.Verdict)
		time.Sleep(me.TTL + time.Millisecond) // for the end of a quarantine, or of another doctor's lease
	}
	return played
}

// judgeRehearsal says whether a lease would be granted. If that is not known, it is a FAIL. grant is how this user gets
// the permissions of an instance.
func (e *target) judgeRehearsal(r *Result, grant string) {
	switch known, err := refusalOf(e.played.err), e.played.err; {
	case err == nil && e.played.warning == "":
		r.note("a lease was acquired, renewed and released")
	case err == nil:
		r.warn("a lease was acquired, renewed and released, but: "+e.played.warning, grant)
	case known != nil:
		r.because(Fail, known.cause)
	case isForbidden(err) && isRenewed(e.inspection):
		r.warn(fmt.Sprintf("this user may look, but can't try a lease: %s; the store has renewed that of %q %s",
			reason(err), e.inspection.Leader.InstanceID, text.Ago(silenceOf(e.inspection))), "nothing, unless instances are to have this user. Then: "+grant)
	case isForbidden(err):
		r.fail("this user may look, but can't try a lease, and no leader renews one: "+reason(err), "run leader doctor as a user who may lead. If instances have this user: "+grant)
	case isLate(err):
		r.fail("whether a lease is granted is not known: a bid got no answer in time",
			"try again. If reading works and writing hangs, look for a full disk, a lock such as a backup's, or a synchronous replica that is missing")
	case isUnanswered(err):
		r.fail("whether a lease is granted is not known: "+reason(err), lateRemedy)
	default:
		r.because(Fail, cause{"a lease is refused: " + reason(err), remedyOf(err), goesOn})
	}
}
