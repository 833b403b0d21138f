package filestore

import "time"

// A reading is a moment according to this machine's clocks.
type reading struct {
	Wall time.Time

	// Uptime is the reading of a monotonic clock that all processes share, and Clock identifies
	// that clock. It changes with each boot. Both are zero on systems without such a clock.
	Uptime time.Duration `json:",omitempty"`
	Clock  string        `json:",omitempty"`

	Unknown string `json:"-"` // see register.Marshal
}

// unknownAge makes register.Store count from when this process first saw the record.
const unknownAge = -1

// since returns the age of a record that was stamped at then, and whose lease and quarantine end
// within longest. Where there is a monotonic clock, setting the wall clock cannot end them early.
func (r reading) since(then reading, longest time.Duration) time.Duration {
	wall := r.Wall.Sub(then.Wall)
	switch {
	case r.Clock != "" && r.Clock == then.Clock && r.Uptime >= then.Uptime:
		return r.Uptime - then.Uptime
	case wall < r.Uptime:
		// The wall clock was set back, or the writer is running with another monotonic clock, for
		// example in a time namespace.
		return unknownAge
	case r.Uptime > 0 && r.Uptime < longest:
		return r.Uptime // the record is from before this boot, so it is at least that old
	default:
		return wall
	}
}
