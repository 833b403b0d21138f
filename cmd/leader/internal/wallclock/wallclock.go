// Package wallclock provides the wall clock for the leader command and its guardian. Tests cannot
// set the machine's clock, so they replace [At] and [SetAlarm] instead, which affects both the
// election and the guardian.
package wallclock

import (
	"time"

	"example.com/leaderelection/internal/machine"
)

// At returns the wall clock reading of a time, in Unix nanoseconds.
var At = time.Time.UnixNano

// SetAlarm makes the returned channel receive a value as soon as the wall clock has reached the given
// reading, even if it gets there because it is set or because the machine resumes from a suspension.
// A process has only one alarm, so each call replaces the last, and a reading of 0 turns it off. The
// channel can still hold a value from an earlier call. It is nil if this system has no such alarm, so
// that the caller must poll.
var SetAlarm = setAlarm

// PrepareAlarm makes the system calls of [SetAlarm] without setting an alarm. Call it before the first
// bid. A sandbox can kill a process for those calls, as systemd's SystemCallFilter=~@timer does, and a
// follower would otherwise look healthy until it is elected.
func PrepareAlarm() { SetAlarm(0) }

// Machine is the real machine, with its wall clock read through [At].
type Machine struct{ machine.Real }

// Clocks implements [machine.Machine].
func (m Machine) Clocks() (mono, wall int64) {
	mono, wall = m.Real.Clocks()
	return mono, At(time.Unix(0, wall))
}
