package sharding

import (
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

func TestSecondCandidateDoesNotBidAsADeadOwnersLeaseExpires(t *testing.T) {
	const margin, nearly = 125 * time.Millisecond, 10 * time.Millisecond
	for name, test := range map[string]struct {
		isOwnerLive, isFirst, hasBid, hasNoPlan bool

		remaining, wantWait time.Duration
		wantReads           int
	}{
		"first bid":               {remaining: nearly, wantWait: nearly + margin, wantReads: 1},
		"first bid, free lease":   {wantWait: margin, wantReads: 1},
		"first bid, long before":  {remaining: margin, wantReads: 1},
		"first bid, live owner":   {isOwnerLive: true, remaining: nearly},
		"first bid, without plan": {hasNoPlan: true, remaining: nearly},
		"later bid":               {hasBid: true, remaining: nearly, wantWait: nearly + margin},
		"later bid, live owner":   {hasBid: true, isOwnerLive: true, remaining: nearly},
		"first candidate":         {isFirst: true, remaining: nearly},
	} {
		withMember(t, name, func(f *fixture) {
			lineup := &f.m.view.lineup
			owner, _ := lineup.plan.assigned(standbyShard)
			if !test.isOwnerLive {
				lineup.live = slices.DeleteFunc(lineup.live, func(id string) bool { return id == owner })
			}
			if test.hasNoPlan {
				lineup.plan = plan{}
			}
			if test.isFirst {
				f.m.duties.roles[standbyShard] = firstCandidate
			}
			f.response = ledBy(owner, 1)
			f.response.Remaining = test.remaining
			if test.hasBid {
				_, err := f.bidFor(standbyShard, f.response)
				must.Succeed(f, err)
			}
			start := time.Now()
			must.Succeed(f, f.m.candidates[standbyShard].awaitTurn(f.Context()))
			expect(f, "the wait", time.Since(start), test.wantWait)
			expect(f, "the number of reads", len(f.reads), test.wantReads)
		})
	}
}
