//go:build !unix && !windows

package sharedclock

import "time"

// now only lets programs compile. Nothing that uses the clock supports these systems.
func now() time.Duration { return 0 }
