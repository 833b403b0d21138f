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
	disableEnv    = "MACHINE_TEST_WITHOUT"
	bootID        = "the boot id"
	pidfds        = "pidfd_open"
	cannotDisable = "cannot disable the feature here:"
)

func init() { // runs before the init that prints the name, on the same thread
	var err error
	switch os.Getenv(disableEnv) {
	case bootID: // a sandbox that masks files in /proc puts /dev/null there
		err = syscall.Mount("/dev/null", "/proc/sys/kernel/random/boot_id", "", syscall.MS_BIND, "")
	case pidfds:
		err = forbid(434)
	}
	if err != nil {
		fmt.Println(cannotDisable, err)
		os.Exit(0)
	}
}

// forbid makes a system call fail with EPERM on this thread, as Docker did before version 20.10.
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
			p := start(t, staysAlive, attr, disableEnv+"="+what)
			if strings.HasPrefix(p.name, cannotDisable) {
				t.Skip(p.name)
			}
			if p.name != "" {
				t.Errorf("Process() = %q, want an empty name", p.name)
			}
		})
	}
}
