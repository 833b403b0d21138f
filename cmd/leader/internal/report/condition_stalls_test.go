package report

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// Each wanted condition is the one that the same outages cause if connections are refused. Two stalls
// can still differ from that if the store loses an end, because a lost end does not count as a crash.
func TestStallsGiveTheSameConditionAsRefusedConnections(t *testing.T) {
	now := time.Unix(1e9, 0)
	term := func(began, ended time.Duration, reason string) contract.TermRecord {
		return contract.TermRecord{Began: now.Add(-began), Ended: now.Add(-ended), End: contract.End{Reason: reason}}
	}
	givenBack := func(at time.Duration) contract.TermRecord {
		return term(at, at-time.Millisecond, contract.ReasonUnused)
	}
	lostEnd := contract.TermRecord{Began: now.Add(-time.Hour)}
	lostStart := contract.TermRecord{Ended: now.Add(-2 * time.Second), End: contract.End{Reason: contract.ReasonUnused}}
	for name, test := range map[string]struct {
		earlier []contract.TermRecord
		want    string
	}{
		"an old failure before a lost end": {
			earlier: []contract.TermRecord{lostEnd, term(2*time.Hour, time.Hour, contract.ReasonFailed)},
			want:    Healthy,
		},
		"two lost grants": {
			earlier: []contract.TermRecord{lostStart, lostStart, lostEnd},
			want:    Healthy,
		},
		"one stall": {
			earlier: []contract.TermRecord{givenBack(2 * time.Second), term(45*time.Second, 30*time.Second, contract.ReasonExpired)},
			want:    Healthy,
		},
		"two stalls": {
			earlier: []contract.TermRecord{
				givenBack(2 * time.Second), term(45*time.Second, 30*time.Second, contract.ReasonExpired),
				givenBack(46 * time.Second), term(100*time.Second, 75*time.Second, contract.ReasonExpired),
			},
			want: Unstable,
		},
	} {
		began := now.Add(-time.Second)
		found := contract.Inspection{Terms: append([]contract.TermRecord{{Term: 9, Began: began}}, test.earlier...)}
		found.State = contract.State{
			Verdict: contract.Held, Term: 9, Now: now, TTL: 10 * time.Second, Remaining: 9 * time.Second,
			Leader: &contract.Leader{InstanceID: "successor", Term: 9, StartedAt: began, LastHeartbeat: began},
		}
		found.Lease.TTL = found.TTL
		if got := conditionOf("nightly", found); got.Name != test.want {
			t.Errorf("%s: got the condition %q, want %s", name, got, test.want)
		}
	}
}

func TestOldFailureIsNotBlamedForAVacancyAfterAStall(t *testing.T) {
	now := time.Unix(1e9, 0)
	found := contract.Inspection{
		State: contract.State{Verdict: contract.Vacant, Term: 9, Now: now, TTL: 10 * time.Second},
		Terms: []contract.TermRecord{
			{Term: 9, Ended: now, End: contract.End{Reason: contract.ReasonUnused}},
			{Term: 8, Began: now.Add(-time.Hour)},
			{Term: 7, Began: now.Add(-2 * time.Hour), Ended: now.Add(-time.Hour), End: contract.End{Reason: contract.ReasonFailed}},
		},
	}
	if got := conditionOf("nightly", found); got.Name != NoLeader {
		t.Errorf("got the condition %q, want %s", got, NoLeader)
	}
}
