package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
)

// deniedCall is the variable that puts leader and its children under a seccomp filter. It holds the
// number of a system call, and the filter's action for that call.
const deniedCall = "TEST_DENIED_CALL"

const (
	killProcess = unix.SECCOMP_RET_KILL_PROCESS // systemd's default
	returnError = unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)
	noSeccomp   = "seccomp filters are not available"
)

// An init function keeps its thread, so the program that it executes inherits that thread's filter.
func init() {
	var call, action uint32
	if _, err := fmt.Sscan(os.Getenv(deniedCall), &call, &action); err != nil {
		return
	}
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: call},
		{Code: unix.BPF_RET | unix.BPF_K, K: action},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	err := errors.Join(
		os.Unsetenv(deniedCall),
		unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}),
		unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0),
	)
	if err == nil {
		_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
		if errno == 0 {
			panic(syscall.Exec(os.Args[0], os.Args, os.Environ()))
		}
		err = errno
	}
	fmt.Println(noSeccomp+":", err)
	os.Exit(1)
}

// runInSandbox runs leader under a filter for one system call, and returns when leader has exited.
func runInSandbox(t *testing.T, url string, call, action uint32, args ...string) *process {
	t.Helper()
	p := start(t, []string{"LEADER_STORE=" + url, fmt.Sprintf("%s=%d %d", deniedCall, call, action)}, args...)
	p.status()
	if strings.HasPrefix(p.stdout.String(), noSeccomp) {
		t.Skip(p.stdout.String())
	}
	return p
}

// A follower that looks healthy must be able to lead, or a rolling update ends without a leader.
func TestSandboxThatWouldBreakAFailoverStopsAFollowerAtItsStart(t *testing.T) {
	t.Parallel()
	run := []string{"run", "--", "true"}
	watchedRun := []string{"run", "--watchdog", "1m", "--", "true"}
	job := []string{"once", "--per", "1h", "--", "true"}
	sidecar := []string{"serve", "--attended=false", "--listen", "127.0.0.1:0"}
	for name, test := range map[string]struct {
		args         []string
		call, action uint32
		wantErr      string // if it is empty, the filter kills leader itself
	}{
		"timerfd_create":        {args: run, call: unix.SYS_TIMERFD_CREATE, action: killProcess, wantErr: "@timer"},
		"timerfd_settime":       {args: job, call: unix.SYS_TIMERFD_SETTIME, action: killProcess, wantErr: "@timer"},
		"fsync":                 {args: run, call: unix.SYS_FSYNC, action: killProcess},
		"an error from fsync":   {args: sidecar, call: unix.SYS_FSYNC, action: returnError, wantErr: "@sync"},
		"the watchdog's socket": {args: watchedRun, call: unix.SYS_SOCKET, action: returnError, wantErr: "AF_UNIX"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := "file://" + t.TempDir()
			startRun(t, url, "--ttl", "10m", "--", "sh", "-c", "echo ready; read line").awaitOutput("ready")

			follower := runInSandbox(t, url, test.call, test.action, test.args...)

			if test.wantErr != "" {
				follower.expect(exit.Failed, "", test.wantErr)
			} else if state := follower.cmd.ProcessState; state.Sys().(syscall.WaitStatus).Signal() != syscall.SIGSYS {
				t.Errorf("got %v, want SIGSYS", state)
			}
		})
	}
}

func TestSandboxThatLeaderCanWorkInIsAccepted(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ call, action uint32 }{
		"an error from timerfd_create":  {call: unix.SYS_TIMERFD_CREATE, action: returnError},
		"an error from timerfd_settime": {call: unix.SYS_TIMERFD_SETTIME, action: returnError},
		"no fsync, with Redis":          {call: unix.SYS_FSYNC, action: killProcess},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			runInSandbox(t, url, test.call, test.action, "run", "--ttl", "1m", "--", "sh", "-c", "sleep 0.3; echo ran").expect(0, "ran\n")
		})
	}
}

// A filter cannot show this, because it kills the guardian first.
func TestFollowerHasCreatedItsAlarm(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	startRun(t, url, "--ttl", "10m", "--", "sh", "-c", "echo ready; read line").awaitOutput("ready")
	follower := startRun(t, url, "--ttl", "10m", "--", "true")
	follower.awaitFollowing()

	descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", follower.cmd.Process.Pid))

	must.Succeed(t, err)
	isAlarm := func(descriptor string) bool {
		target, _ := os.Readlink(descriptor)
		return strings.Contains(target, "timerfd")
	}
	if !slices.ContainsFunc(descriptors, isAlarm) {
		t.Errorf("got no timerfd among %v, want one", descriptors)
	}
}

// PrivateDevices=yes gives leader another /dev/null than the one that systemd has opened.
func TestOutputOnFailureRecognizesAnotherNodeOfTheNullDevice(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	var stat unix.Stat_t
	must.Succeed(t, unix.Stat(os.DevNull, &stat))
	null := filepath.Join(t.TempDir(), "null")
	if err := errors.Join(unix.Mknod(null, stat.Mode, int(stat.Rdev)), os.WriteFile(null, nil, 0o600)); err != nil {
		t.Skipf("needs root, and a temporary directory that allows devices: %v", err)
	}
	fail := func(device string) *process {
		return onceWith(t, ">'"+device+"'", url, "--key", device, "--output-on-failure", "--per", "1h", "--", "sh", "-c", "echo quota; exit 3")
	}

	fail(null).expect(3, "", "quota\n")

	other := fail("/dev/zero") // another device, such as a tape, gets its data
	other.expectStatus(3)
	if mail := other.stderr.String(); strings.Contains(mail, "quota") {
		t.Errorf("got the mail %q, want the output on the device instead", mail)
	}
}
