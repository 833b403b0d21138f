package machine

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

var self = sync.OnceValue(func() identity {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	pids, err2 := os.Readlink("/proc/self/ns/pid")
	host, err3 := os.Hostname() // cloned VMs share a boot ID, but usually have different host names
	pidfd, errno := openPidfd(os.Getpid())
	// If a container hides the boot ID, the file is empty, which would make all machines look like
	// the same machine.
	if errors.Join(err, err2, err3) != nil || errno != 0 || len(boot) == 0 {
		return identity{}
	}
	_ = syscall.Close(pidfd)
	network, socket, err := openSocket()
	if err != nil {
		return identity{}
	}
	return identity{strings.TrimSpace(string(boot)) + "/" + host, pids, strconv.Itoa(os.Getpid()), network, socket}
})

// pidfdOpen is the number of the pidfd_open system call (Linux 5.3). MIPS uses a different number,
// so a process's death cannot be proven there.
const pidfdOpen = 434

func openPidfd(pid int) (fd int, errno syscall.Errno) {
	opened, _, errno := syscall.Syscall(pidfdOpen, uintptr(pid), 0, 0)
	return int(opened), errno
}

// watch returns a channel that is closed when the process with the given PID has exited and the
// noChildren function reports that none of its children are still running. The PID must be from
// this process's PID namespace. watch returns nil if the process cannot be watched.
//
// PID reuse cannot cause a false report. If the PID already belongs to another process when watch
// opens the pidfd, then the intended process is already dead.
func watch(ctx context.Context, pid string, noChildren func() bool) <-chan struct{} {
	n, err := strconv.ParseUint(pid, 10, 31)
	if err != nil || n == 0 {
		return nil
	}
	fd, errno := openPidfd(int(n))
	switch {
	case errno == syscall.ESRCH && noChildren():
		return closed
	case errno != 0: // not permitted, not supported by this kernel, or a thread ID
		return nil
	}
	_ = syscall.SetNonblock(fd, true) // wait in the runtime's poller instead of blocking a thread
	file := os.NewFile(uintptr(fd), "pidfd")
	conn, err := file.SyscallConn()
	if err != nil {
		_ = file.Close()
		return nil
	}
	dead := make(chan struct{})
	stop := context.AfterFunc(ctx, func() { _ = file.Close() })
	go func() {
		if conn.Read(hasExited) != nil {
			return // ctx was canceled
		}
		for !noChildren() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
		close(dead)
		if stop() {
			_ = file.Close()
		}
	}()
	return dead
}

// hasExited reports whether the process behind a pidfd has exited, including its last thread.
func hasExited(fd uintptr) bool {
	const readable = 1 // POLLIN
	pollFd := struct {
		fd              int32
		events, revents int16
	}{fd: int32(fd), events: readable}
	var now syscall.Timespec
	n, _, errno := syscall.Syscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&pollFd)), 1, uintptr(unsafe.Pointer(&now)), 0, 0, 0)
	return errno == 0 && n == 1 && pollFd.revents&readable != 0
}
