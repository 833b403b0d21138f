//go:build unix

package run

import (
	"fmt"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// isBlocked reports whether a bid was refused only because of a lease or a quarantine that expires.
func isBlocked(bid leaderelection.Event) bool {
	state := bid.State
	mustExpire := state.Verdict == contract.Held || state.Verdict == contract.Quarantined
	return bid.Kind == leaderelection.Refused && mustExpire && state.Remaining > 0 && state.Pause == nil
}

// whyNotElected explains why --wait has ended. l.mu must be held.
//
// A store without a clock, such as etcd, cannot say when a lease or a quarantine expires, so each
// process waits for the full length of the lease or quarantine, counted from when the process first
// sees it. If --wait is shorter than that, running the command again never helps, so the
// explanation suggests a --wait that is long enough.
func (l *waitLimit) whyNotElected() string {
	watch := (l.longestBlock + time.Second - 1).Truncate(time.Second)
	enough := watch + stores.Timeout // --wait includes the time to connect
	if !l.isClockless || !isBlocked(l.last) || l.wait >= enough {
		return report.WhyNotLeading(l.last)
	}
	advice := fmt.Sprintf("This store has no clock, so each new process must wait %v before it can take the lease: use --wait %v, of which %v is time to connect",
		watch, enough, stores.Timeout)
	state, holder := l.last.State, text.Printable(l.last.Leader)
	if state.Leader == nil {
		return "the election is new or has lost data. " + advice
	}
	renewed := state.Leader.LastHeartbeat // zero for a program that does not use this library
	if age := state.Now.Sub(renewed); !renewed.IsZero() && age > state.TTL {
		return fmt.Sprintf("%s last renewed its lease %s, and has probably exited. %s", holder, text.Ago(age), advice)
	}
	return fmt.Sprintf("%s is the leader, unless it has crashed. %s", holder, advice)
}
