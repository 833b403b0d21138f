//go:build linux || darwin

package scenario

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/servertest"
)

// Attempt is one run of a test by [Play].
type Attempt struct {
	*testing.T
	earlier      int // number of earlier, inconclusive attempts
	inconclusive *bool
	stalls       *servertest.StallMeter
}

// Play runs a test in which a leader should survive a fault. If the machine was too busy to renew a
// lease in time, the attempt is inconclusive and is retried with longer leases. The test fails if
// every attempt is inconclusive. A safety violation fails the test in any attempt.
func Play(t *testing.T, test func(t Attempt)) {
	t.Helper()
	const attempts = 5
	for attempt := range attempts {
		inconclusive := false
		t.Run(fmt.Sprintf("attempt %d", attempt+1), func(t *testing.T) {
			stalls := servertest.StartStallMeter()
			t.Cleanup(stalls.Stop)
			test(Attempt{t, attempt, &inconclusive, stalls})
		})
		if !inconclusive {
			return
		}
	}
	t.Errorf("all %d attempts were inconclusive because the machine was too busy; run with -v for the reasons", attempts)
}

// Inconclusive ends the attempt. It fails the test unless the machine stalled during the attempt.
func (a Attempt) Inconclusive(why string) {
	a.Helper()
	if !a.stalls.Stalled() {
		a.Fatal(why)
	}
	*a.inconclusive = true
	a.Skip("this machine is too busy: ", why)
}

// scaleTimings doubles the timings for each earlier attempt, until the lease exceeds 15 seconds.
func (a Attempt) scaleTimings(settings checker.Settings) checker.Settings {
	for range a.earlier {
		if settings.TTL > 15*time.Second {
			break
		}
		settings.TTL, settings.Heartbeat, settings.Retry = 2*settings.TTL, 2*settings.Heartbeat, 2*settings.Retry
	}
	return settings
}

// SkipIfStalled ends the attempt as inconclusive if the leader of the given tenure (its period of
// leadership) failed to renew or to release its lease in time. It waits up to [Slack], the
// allowance for a busy machine, for the leader to report that.
func (s *Scenario) SkipIfStalled(tenure checker.Tenure) {
	s.T.Helper()
	expired := func() bool {
		return s.History.Contains(tenure.Process, func(record checker.Record) bool {
			return record.Term == tenure.Term && (record.What == leaderelection.ReleaseFailed.String() ||
				record.What == leaderelection.TermEnded.String() && isExpiry(record.Err))
		})
	}
	if within(Slack, expired) {
		s.T.Inconclusive(tenure.Process + " could not renew its lease in time")
	}
}

// isExpiry reports whether text is that of an error that matches [leaderelection.ErrLeaseExpired].
// The text differs if the error names a cause, as it does after the process has stalled.
func isExpiry(text string) bool {
	withCause := &leaderelection.TermError{Reason: contract.ReasonExpired, Err: errors.New("")}
	return text == leaderelection.ErrLeaseExpired.Error() || strings.HasPrefix(text, withCause.Error())
}
