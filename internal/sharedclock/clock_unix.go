//go:build unix

package sharedclock

import (
	"time"

	"golang.org/x/sys/unix"
)

func now() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(clockID, &now); err != nil {
		panic(err) // the clock is always available
	}
	return time.Duration(now.Nano())
}
