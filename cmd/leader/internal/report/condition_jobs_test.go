package report

import (
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

func TestConditionOfADeclinedJob(t *testing.T) {
	const check = 45 * time.Second
	now := time.Now()
	term := func(reason string, outcome *contract.Outcome) contract.TermRecord {
		return contract.TermRecord{Began: now.Add(-check), Ended: now, End: contract.End{Reason: reason, Done: outcome}}
	}
	type terms = []contract.TermRecord
	declined := term(contract.ReasonFinished, &contract.Outcome{Undone: true})
	stopped := term(contract.ReasonStopped, &contract.Outcome{Undone: true})
	completed := term(contract.ReasonFinished, &contract.Outcome{})
	for name, test := range map[string]struct {
		ended   terms
		running time.Duration // the age of the current term, or 0 if there is none
		isOnce  bool
		want    bool
	}{
		"between two checks":   {ended: terms{declined, declined}, want: true},
		"during another check": {ended: terms{declined, declined}, running: check, want: true},
		"during a real run":    {ended: terms{declined, declined}, running: 2 * check},
		"after one decline":    {ended: terms{declined, completed}, running: check},
		"in the second term":   {ended: terms{declined}, running: check},
		"in a rolling update":  {ended: terms{stopped, stopped}, running: check},
		"under Once":           {ended: terms{declined, declined}, isOnce: true},
	} {
		found := contract.Inspection{Terms: test.ended}
		found.Now = now
		found.Undone = &contract.Run{Term: 1, Began: now, Failed: true, Caller: contract.CallerRunSchedule}
		if test.isOnce {
			found.Undone.Caller = contract.CallerOnce
		}
		if test.running > 0 {
			found.Leader = &contract.Leader{StartedAt: now.Add(-test.running), LastHeartbeat: now}
			found.Terms = append(terms{{Began: found.Leader.StartedAt}}, test.ended...)
		}
		got := jobProblem(found)
		if isDeclined := got.Name == RunFailed && strings.Contains(got.Reason, "keep declining"); isDeclined != test.want {
			t.Errorf("%s: got the condition %+v, want declined = %t", name, got, test.want)
		}
	}
}
