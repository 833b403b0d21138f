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
