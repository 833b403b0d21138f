// Package sharedclock provides a monotonic clock that is shared by all processes on a machine, and
// that stops while the machine sleeps. The file store uses it to age leases, the guardian of "leader
// run" to stop a command in time, and tests to determine which process was the leader when.
package sharedclock

import "time"

// Now returns the current reading of the shared clock. [time.Now] is not a substitute, because its
// monotonic reading is meaningless in other processes and its wall clock can be changed.
func Now() time.Duration { return now() }

// At converts a time.Time from this process to a reading of the shared clock. If the process is
// paused during the call, the result is too early, never too late.
func At(moment time.Time) time.Duration { return Now() - time.Since(moment) }
