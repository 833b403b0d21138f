//go:build unix

package stores

import "golang.org/x/sys/unix"

// lockUntilExit waits for an advisory lock on a file. A file that is missing or cannot be locked is
// used without a lock, as kubectl uses it.
func lockUntilExit(path string) {
	if fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0); err == nil {
		_ = unix.Flock(fd, unix.LOCK_EX)
	}
}

// closeInheritedFiles closes what the caller of leader has passed on, such as the lock of flock(1),
// which would otherwise be held after leader has exited. Go's own descriptors are closed on exec.
func closeInheritedFiles() {
	for fd := 3; fd < 1024; fd++ {
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
			_ = unix.Close(fd)
		}
	}
}
