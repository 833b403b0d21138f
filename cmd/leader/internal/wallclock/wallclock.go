// Package wallclock provides the wall clock for the leader command and its guardian. Tests cannot
// set the machine's clock, so they replace [At] instead, which affects both the election and the
// guardian.
package wallclock

import (
	"time"

	"example.com/leaderelection/internal/machine"
)

// At returns the wall clock reading of a time, in Unix nanoseconds.
var At = time.Time.UnixNano

// Machine is the real machine, with its wall clock read through [At].
type Machine struct{ machine.Real }

// Clocks implements [machine.Machine].
func (m Machine) Clocks() (mono, wall int64) {
	mono, wall = m.Real.Clocks()
	return mono, At(time.Unix(0, wall))
}
