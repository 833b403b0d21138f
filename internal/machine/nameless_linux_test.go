package machine_test

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"unsafe"
)

// These are the system features that a test process can be started without.
const (
	doesWithout  = "MACHINE_TEST_WITHOUT"
	bootID       = "the boot id"
	pidfds       = "pidfd_open"
	cannotDoThat = "can't do without it here:"
)

func init() { // before the one that prints the name, and on the same thread
	var err error
	switch os.Getenv(doesWithout) {
	case bootID: // a sandbox that masks files in /proc puts /dev/null there
		err = syscall.Mount("/dev/null", "/proc/sys/kernel/random/boot_id", "", syscall.MS_BIND, "")
	case pidfds:
		err = forbid(434)
	}
	if err != nil {
		fmt.Println(cannotDoThat, err)
		os.Exit(0)
	}
}

// forbid has a system call fail with EPERM on this thread, as Docker did before version 20.10.
func forbid(call uint32) error {
	const (
		noNewPrivileges, setSeccomp, filter = 38, 22, 2
		load, jumpIfEqual, answer           = 0x20, 0x15, 0x06
		allow, fail                         = 0x7fff0000, 0x00050000
	)
	program := []syscall.SockFilter{
		{Code: load},
		{Code: jumpIfEqual, Jf: 1, K: call},
		{Code: answer, K: fail | uint32(syscall.EPERM)},
		{Code: answer, K: allow},
	}
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0); errno != 0 {
		return errno
	}
	all := syscall.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, setSeccomp, filter, uintptr(unsafe.Pointer(&all)), 0, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// Without a boot ID, two machines would look like one. Their processes would then interpret each
// other's PIDs locally, mistake the leader for dead, and elect a second leader. Without pidfd_open,
// a process cannot prove any death, and WithCrashTakeover reports that it has no effect.
func TestProcessWithoutBootIDOrPidfdHasNoName(t *testing.T) {
	for _, what := range []string{bootID, pidfds} {
		t.Run(what, func(t *testing.T) {
			attr := otherNamespace()
			attr.Cloneflags = syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS
			p := start(t, lives, attr, doesWithout+"="+what)
			if strings.HasPrefix(p.name, cannotDoThat) {
				t.Skip(p.name)
			}
			if p.name != "" {
				t.Errorf("it is called %q", p.name)
			}
		})
	}
}
