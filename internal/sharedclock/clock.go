//go:build unix

// Package sharedclock provides a monotonic clock that is shared by all processes on a machine. The
// guardian of "leader run" uses it to stop a command in time, and tests use it to determine which
// process was the leader when.
package sharedclock

import (
	"time"

	"golang.org/x/sys/unix"
)

// Now returns the current reading of the shared clock. [time.Now] is not a substitute, because its
// monotonic reading is meaningless in other processes and its wall clock can be changed.
func Now() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		panic(err) // CLOCK_MONOTONIC is always available
	}
	return time.Duration(now.Nano())
}

// At converts a time.Time from this process to a reading of the shared clock. If the process is
// paused during the call, the result is too early, never too late.
func At(moment time.Time) time.Duration { return Now() - time.Since(moment) }
