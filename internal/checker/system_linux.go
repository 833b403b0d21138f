package checker

import (
	"time"

	"golang.org/x/sys/unix"
)

// sleepPrecisely sleeps for d, even if d is less than a millisecond. time.Sleep cannot, because an
// idle Go program waits in epoll, which has millisecond resolution.
func sleepPrecisely(d time.Duration) {
	if d >= time.Millisecond {
		time.Sleep(d)
		return
	}
	span := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&span, nil) // an interruption only shortens the sleep
}
