package checker

import (
	"time"

	"golang.org/x/sys/unix"
)

// sleepPrecisely sleeps for as short as it is told to. time.Sleep does not: an idle program
// waits in epoll, which counts in milliseconds.
func sleepPrecisely(d time.Duration) {
	if d >= time.Millisecond {
		time.Sleep(d)
		return
	}
	span := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&span, nil) // if it is interrupted, it is a short one
}
