package sharedclock

import "golang.org/x/sys/unix"

// clockID selects mach_absolute_time, which Go's timers use too. On macOS, CLOCK_MONOTONIC is the
// wall clock minus the boot time, so it advances during sleep.
const clockID = unix.CLOCK_UPTIME_RAW
