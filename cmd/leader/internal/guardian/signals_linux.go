package guardian

import (
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// awaitSignalHandlers waits until the runtime has handled all signals that were sent to this process
// before the call, or until the deadline.
//
// A signal is pending until some thread takes it, and that thread can be preempted before it runs
// the handler, so later events can overtake the signal. But the thread does not sleep between
// taking the signal and handling it. So once no signal is pending, it is enough to see each of the
// other threads asleep once.
func awaitSignalHandlers(deadline time.Time) {
	waitWhile := func(condition func() bool) {
		for condition() && time.Now().Before(deadline) {
			// Don't use time.Sleep, which would wake up the threads that this function needs to see
			// asleep.
			pause := unix.NsecToTimespec(int64(100 * time.Microsecond))
			_ = unix.Nanosleep(&pause, nil)
		}
	}
	waitWhile(hasPendingSignals)
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		waitWhile(func() bool { return mayBeHandlingSignal(thread.Name()) })
	}
}

// hasPendingSignals reports whether a signal for this process is waiting for a thread to take it.
func hasPendingSignals() bool {
	return strings.Trim(statusField("/proc/self/status", "ShdPnd"), "0") != ""
}

// mayBeIgnored returns false only if this process does not ignore sig. Unlike signal.Ignored, it
// also detects a job control signal that was ignored at startup.
func mayBeIgnored(sig unix.Signal) bool {
	ignored, err := strconv.ParseUint(statusField("/proc/self/status", "SigIgn"), 16, 64)
	return err != nil || ignored&(1<<(sig-1)) != 0
}

// mayBeHandlingSignal reports whether the thread with the given ID exists, is not the caller's, and
// is not asleep.
func mayBeHandlingSignal(thread string) bool {
	if thread == strconv.Itoa(unix.Gettid()) {
		return false
	}
	state := statusField("/proc/self/task/"+thread+"/status", "State")
	return state != "" && !strings.HasPrefix(state, "S")
}

// statusField returns a field of a status file in /proc, or "" if the file or the field is missing.
func statusField(path, name string) string {
	status, _ := os.ReadFile(path)
	_, rest, _ := strings.Cut(string(status), "\n"+name+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}
