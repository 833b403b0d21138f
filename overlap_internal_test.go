package leaderelection

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/timing"
)

func TestSplitBrainNeedsALaterTermAndAValidLease(t *testing.T) {
	now := timing.Instant{Mono: 1, Wall: 1}
	valid := lease{deadline: now.Plus(time.Second)}
	later := contract.State{Term: 6}
	const unnamed = "leaderelection: split brain: term 6 was granted"
	for name, test := range map[string]struct {
		held    lease
		refusal contract.State
		want    string
	}{
		"a later term":     {held: valid, refusal: later, want: unnamed},
		"the same term":    {held: valid, refusal: contract.State{Term: 5}},
		"an earlier term":  {held: valid, refusal: contract.State{Term: 4}},
		"an expired lease": {held: lease{deadline: now}, refusal: later},
		"a lease in doubt": {held: lease{deadline: valid.deadline, doubted: now}, refusal: later},
		"a plain lock after a later term": {
			held:    valid,
			refusal: contract.State{Term: 6, Leader: &contract.Leader{InstanceID: "legacy"}},
			want:    unnamed,
		},
	} {
		own := &term{granted: contract.Lease{Term: 5}}
		own.lease.Store(&test.held)
		got := ""
		if err := splitBrainError(own, test.refusal, now); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s: got the error %q, want %q", name, got, test.want)
		}
	}
}
