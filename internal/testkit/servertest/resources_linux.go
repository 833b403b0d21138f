package servertest

import "syscall"

// hasSharedMemory reports whether at least 1 GiB is free in /dev/shm.
func hasSharedMemory() bool {
	var stat syscall.Statfs_t
	return syscall.Statfs("/dev/shm", &stat) == nil && stat.Bavail >= 1<<30/uint64(stat.Bsize)
}
