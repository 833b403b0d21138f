//go:build unix && !darwin

package sharedclock

import "golang.org/x/sys/unix"

const clockID = unix.CLOCK_MONOTONIC
