// Package wallclock is the wall clock that leader and its guardian read. A test cannot set the
// clock of its machine, so it replaces [At] instead, which affects the election and the guardian
// alike.
package wallclock

import (
	"time"

	"example.com/leaderelection/internal/machine"
)

// At returns what the wall clock showed at a time, in Unix nanoseconds.
var At = time.Time.UnixNano

// Machine is the real machine, with its wall clock read through [At].
type Machine struct{ machine.Real }

// Clocks implements [machine.Machine].
func (m Machine) Clocks() (mono, wall int64) {
	mono, wall = m.Real.Clocks()
	return mono, At(time.Unix(0, wall))
}
