package sharedclock

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var queryUnbiasedInterruptTime = windows.NewLazySystemDLL("kernel32.dll").NewProc("QueryUnbiasedInterruptTime")

// now advances once per timer interrupt, which is every 16 ms at most.
func now() time.Duration {
	var ticks uint64
	_, _, _ = queryUnbiasedInterruptTime.Call(uintptr(unsafe.Pointer(&ticks))) // fails only for a nil pointer
	return time.Duration(ticks) * 100 * time.Nanosecond
}
