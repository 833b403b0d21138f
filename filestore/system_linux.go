package filestore

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// remoteFileSystems names the file systems that other kernels can write to, by the magic number
// that statfs reports. FUSE is among them because statfs cannot distinguish a local FUSE file system
// from sshfs, s3fs, GlusterFS or virtiofs.
var remoteFileSystems = map[uint32]string{
	0x00006969: "NFS", 0x0000517b: "SMB", 0xff534d42: "SMB", 0xfe534d42: "SMB", 0x00c36400: "Ceph", 0x01021997: "9p",
	0x5346414f: "AFS", 0x6b414653: "AFS", 0x73757245: "Coda", 0x0bd00bd0: "Lustre", 0x01161970: "GFS2", 0x7461636f: "OCFS2",
	0x47504653: "GPFS", 0x19830326: "BeeGFS", 0x20030528: "OrangeFS", 0x786f4256: "vboxsf", 0x65735546: "FUSE",
}

// remoteFileSystem returns the name of the path's file system, or "" if it is local.
func remoteFileSystem(path string) (string, error) {
	stat, err := statfs(path)
	return remoteFileSystems[uint32(stat.Type)], err
}

var bootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
})

// clockID identifies this process's CLOCK_MONOTONIC, which restarts with each boot and has an offset
// in a time namespace.
var clockID = sync.OnceValue(func() string {
	if bootID() == "" {
		return rand.Text() // without /proc, no other process is known to have the same clock
	}
	offsets, _ := os.ReadFile("/proc/self/timens_offsets")
	if fields := strings.Fields(string(offsets)); len(fields) >= 3 && (fields[1] != "0" || fields[2] != "0") {
		return bootID() + "+" + fields[1] + "s" + fields[2]
	}
	return bootID()
})

// readClocks uses CLOCK_MONOTONIC, which stops during a suspend, so that a leader's work still has
// the rest of the lease to stop in after the machine resumes.
func readClocks() reading {
	const clockMonotonic = 1
	var uptime syscall.Timespec
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockMonotonic, uintptr(unsafe.Pointer(&uptime)), 0); errno != 0 {
		return reading{Wall: time.Now().Round(0)}
	}
	return reading{Wall: time.Now().Round(0), Uptime: time.Duration(uptime.Nano()), Clock: clockID()}
}

// The fcntl commands for open file description locks. Unlike traditional locks, they are visible
// within the same process, and closing another descriptor of the directory does not release them.
const (
	getLock = 36 // F_OFD_GETLK
	setLock = 37 // F_OFD_SETLK
)

func lockByte(dir *os.File, offset int64) error {
	return fcntl(dir, setLock, &syscall.Flock_t{Type: syscall.F_RDLCK, Start: offset, Len: 1})
}

// findLockedByte returns the offset of a one-byte lock in a range. Longer locks are not marks.
func findLockedByte(dir *os.File, start, length int64) (offset int64, found bool, err error) {
	lock := syscall.Flock_t{Type: syscall.F_WRLCK, Start: start, Len: length}
	err = fcntl(dir, getLock, &lock)
	return lock.Start, err == nil && lock.Type != syscall.F_UNLCK && lock.Len == 1, err
}

func fcntl(dir *os.File, command int, lock *syscall.Flock_t) error {
	switch err := syscall.FcntlFlock(dir.Fd(), command, lock); {
	case errors.Is(err, syscall.EINVAL): // an old kernel, or a sandbox
		return errors.ErrUnsupported
	case err != nil:
		return &fs.PathError{Op: "fcntl", Path: dir.Name(), Err: err}
	}
	return nil
}
