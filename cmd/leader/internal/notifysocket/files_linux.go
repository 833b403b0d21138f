package notifysocket

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// sharedDirs are the directories for the notification socket if $TMPDIR is unsuitable. Containers
// with a read-only root file system usually still have /dev/shm. Tests replace the list.
var sharedDirs = []string{"/tmp", "/dev/shm"}

// socketDirs returns the directories to try for the notification socket, best first. Directories
// that only some users can enter come last, because the command may switch to a user that cannot
// enter them. If this process runs as root, such directories are omitted: commands started by root
// often switch users, so the fallback to an abstract socket serves them better.
func socketDirs() (dirs []string) {
	var private []string
	for _, dir := range append([]string{os.TempDir()}, sharedDirs...) {
		dir, err := filepath.Abs(dir) // the command can change its working directory
		if err == nil {
			dir, err = filepath.EvalSymlinks(dir)
		}
		switch {
		case err != nil || slices.Contains(dirs, dir):
		case isOpenToAll(dir):
			dirs = append(dirs, dir)
		case os.Geteuid() != 0:
			private = append(private, dir)
		}
	}
	return append(dirs, private...)
}

// isOpenToAll reports whether every user can enter dir, which is absolute and has no symbolic
// links.
func isOpenToAll(dir string) bool {
	for below := ""; dir != below; dir, below = filepath.Dir(dir), dir {
		if info, err := os.Stat(dir); err != nil || info.Mode()&0o111 != 0o111 {
			return false
		}
	}
	return true
}

// allowAllUsers lets every user send to the socket at path, because the command may switch users.
// Socket.Read checks the sender of each message instead (see isAuthorized). allowAllUsers does not
// use chmod on the path, because in a directory without the sticky bit, another user could have
// replaced the socket with a link to some other file.
func allowAllUsers(path string) error {
	file, err := os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if info, err := file.Stat(); err != nil || info.Mode().Type() != fs.ModeSocket || info.Sys().(*syscall.Stat_t).Nlink != 1 {
		return fmt.Errorf("%s was replaced", path)
	}
	return os.Chmod(fmt.Sprint("/proc/self/fd/", file.Fd()), 0o666)
}

// socketPrefix returns the prefix for the names of socket files. In a file name, the prefix is
// followed by the PID of the process that created the file. The prefix identifies the boot and the
// PID namespace in which that PID is valid, because containers and machines can share a directory.
func socketPrefix() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/pid")
	return fmt.Sprintf("leader-%08x-", crc32.ChecksumIEEE(append(boot, namespace...)))
}

// RemoveStale removes the socket files of leader processes that were killed together with their
// guardians. Call it before this process opens a socket: until then, a file with this process's PID
// was left by an earlier process with the same PID, as in a restarted container.
func RemoveStale() {
	prefix := socketPrefix()
	for _, dir := range socketDirs() {
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			rest, matches := strings.CutPrefix(entry.Name(), prefix)
			if !matches || entry.Type() != fs.ModeSocket {
				continue
			}
			owner, _, _ := strings.Cut(rest, "-")
			if pid, _ := strconv.Atoi(owner); pid == os.Getpid() || pid > 0 && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
				_ = os.Remove(filepath.Join(dir, entry.Name())) // fails for another user's file
			}
		}
	}
}
