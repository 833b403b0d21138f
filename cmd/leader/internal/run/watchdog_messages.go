//go:build unix

package run

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"example.com/leaderelection/cmd/leader/internal/instance"
	"example.com/leaderelection/cmd/leader/internal/notifysocket"
)

// readNotifications handles sd_notify(3) messages from the command, as systemd would, until read
// fails. For each progress report, it calls report with the time allowed until the next one. Before
// that, it calls onKeepalive if the report is WATCHDOG=1 or WATCHDOG=trigger.
func readNotifications(read func() (string, error), timeout time.Duration, report func(time.Duration), onKeepalive func()) {
	// After STOPPING=1, systemd replaces the watchdog with TimeoutStopSec. The equivalent here is
	// the longer timeout that also applies before the first report (startupFactor times the normal
	// timeout). With no limit, a command that hangs while it shuts down would keep the lease
	// forever.
	transition, stopping := startupFactor*timeout, false
	allowed := func() time.Duration {
		if stopping && timeout != 0 {
			return max(timeout, transition)
		}
		return timeout
	}
	latest := transition // the timeout of the latest report
	for {
		message, err := read()
		if err != nil {
			return
		}
		for _, line := range assignmentsOf(message) {
			name, value, _ := strings.Cut(line, "=")
			usec, parseErr := strconv.ParseUint(value, 10, 64)
			given := time.Duration(min(usec, math.MaxInt64/1000)) * time.Microsecond
			switch {
			case latest == instance.Triggered: // a trigger cannot be undone
				continue
			case line == "WATCHDOG=trigger":
				onKeepalive()
				latest = instance.Triggered
			case line == daemon.SdNotifyWatchdog:
				onKeepalive()
				latest = allowed()
			case line == daemon.SdNotifyReady:
				stopping, latest = false, timeout
			case line == daemon.SdNotifyStopping:
				stopping = true
				latest = max(latest, allowed())
			case name == "WATCHDOG_USEC" && parseErr == nil:
				timeout = given
				latest = allowed()
			case name == "EXTEND_TIMEOUT_USEC" && parseErr == nil && latest != 0:
				latest = max(latest, given)
			default:
				continue
			}
			report(latest)
		}
	}
}

// assignmentsOf splits an sd_notify(3) message into its NAME=value lines. It strips trailing NUL
// bytes, which C programs often send. It drops the final line of an oversized message, because that
// line may have been cut off in the middle of a number.
func assignmentsOf(message string) []string {
	if len(message) > notifysocket.MaxMessage {
		message = message[:strings.LastIndexByte(message, '\n')+1]
	}
	return strings.FieldsFunc(strings.TrimRight(message, "\x00"), func(r rune) bool { return r == '\n' || r == '\r' })
}
