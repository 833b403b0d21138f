package cli

import (
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
)

func TestCrashLoopIsReportedUntilALeaderOutlastsIt(t *testing.T) {
	const died, expired = contract.ReasonDied, contract.ReasonExpired
	for name, test := range map[string]struct {
		reasons    []string // why the terms ended, oldest first
		lasted     time.Duration
		failingFor time.Duration // of the next term
	}{
		"quick crashes":     {reasons: []string{died, died, died}, lasted: time.Second, failingFor: contract.Probation * ttl},
		"slow crashes":      {reasons: []string{died, died, died}, lasted: 2 * time.Minute, failingFor: 4 * time.Minute},
		"ten minutes":       {reasons: []string{died, expired, expired}, lasted: 10 * time.Minute, failingFor: 10 * time.Minute},
		"failing work":      {reasons: []string{died, contract.ReasonStuck, contract.ReasonFailed}, lasted: time.Minute, failingFor: 2 * time.Minute},
		"longer terms":      {reasons: []string{died, died, died}, lasted: 10*time.Minute + time.Second},
		"longer leases":     {reasons: []string{expired, expired, expired}, lasted: 10*time.Minute + time.Second},
		"only two crashes":  {reasons: []string{died, died}, lasted: 2 * time.Minute},
		"a stop in between": {reasons: []string{died, contract.ReasonStopped, died, died}, lasted: 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutClock(t, func(t *testing.T, e *election) {
				expect := func(when, want string) {
					if got := e.status().Condition; got.Name != want {
						t.Errorf("%s: got the condition %q, want %s", when, got, want)
					}
				}
				for _, reason := range test.reasons {
					e.longTerms(test.lasted, reason, "a")
				}
				if test.failingFor == 0 {
					e.bid("b")
					expect("in the next term", report.Healthy)
					return
				}
				want := report.Failing
				if test.reasons[len(test.reasons)-1] == expired { // an outage of the store looks the same
					want = report.Unstable
				}
				expect("before the next term", want)
				e.bid("b")
				e.renewFor(test.failingFor - time.Second)
				expect("just before the end of the probation", want)
				e.renewFor(time.Second)
				expect("after the probation", report.Healthy)
			})
		})
	}
}

// longTerms plays one term for each ID, in which the leader works for d.
func (e *election) longTerms(d time.Duration, reason string, ids ...string) {
	for _, id := range ids {
		e.bid(id)
		e.renewFor(d)
		if reason == contract.ReasonExpired {
			time.Sleep(ttl)
		} else {
			e.release(contract.End{Reason: reason})
		}
	}
}
