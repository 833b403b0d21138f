//go:build linux || darwin

package scenario

import (
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/proof/redistest"
)

// Attempt is a test that Play runs.
type Attempt struct {
	*testing.T
	earlier      int // attempts that were inconclusive
	inconclusive *bool
}

// Play runs a test of what leaders survive, and runs it again where this machine was too busy to
// renew a lease in time: then it has shown nothing, and the next leases are longer. It fails if that
// is always so. A verdict counts in any case.
func Play(t *testing.T, test func(t Attempt)) {
	t.Helper()
	const attempts = 5
	for attempt := range attempts {
		inconclusive := false
		t.Run(fmt.Sprintf("attempt %d", attempt+1), func(t *testing.T) { test(Attempt{t, attempt, &inconclusive}) })
		if !inconclusive {
			return
		}
	}
	t.Errorf("%d attempts, and each time this machine was too busy: see what they say with -v", attempts)
}

// Inconclusive ends the attempt. On a machine that is not busy, it fails.
func (t Attempt) Inconclusive(why string) {
	t.Helper()
	if !redistest.IsBusy() {
		t.Fatal(why)
	}
	*t.inconclusive = true
	t.Skip("this machine is too busy: ", why)
}

// unhurry returns settings with leases twice as long as in the attempt before, but not longer than
// any test has patience for.
func (t Attempt) unhurry(settings checker.Settings) checker.Settings {
	for range t.earlier {
		if settings.TTL > 15*time.Second {
			break
		}
		settings.TTL, settings.Heartbeat, settings.Retry = 2*settings.TTL, 2*settings.Heartbeat, 2*settings.Retry
	}
	return settings
}

// Excuse ends the attempt if the leader of that reign could not renew its lease in time, nor give
// it back. It may be about to say so.
func (s *Scenario) Excuse(reign checker.Reign) {
	s.T.Helper()
	expired := func() bool {
		return s.History.Told(reign.Process, func(record checker.Record) bool {
			return record.Term == reign.Term && (record.What == leaderelection.ReleaseFailed.String() ||
				record.What == leaderelection.TermEnded.String() && record.Err == leaderelection.ErrLeaseExpired.Error())
		})
	}
	if within(Slack, expired) {
		s.T.Inconclusive(reign.Process + " could not renew it in time")
	}
}
