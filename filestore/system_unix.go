//go:build linux || darwin

package filestore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/contract"
)

var errReadOnly, errNotDirectory, errNameTooLong, errLinkLoop error = unix.EROFS, unix.ENOTDIR, unix.ENAMETOOLONG, unix.ELOOP

// rename renames a file, or a directory whose new name does not exist. If several processes rename
// the same file, exactly one succeeds.
func rename(from, to string) error { return os.Rename(from, to) }

// retry calls operation once, because on Unix an open file is not in the way of other processes.
func retry(operation func() error) error { return operation() }

// touch sets a file's times to now. Unlike [os.Chtimes], it works on the file of another user.
func touch(path string) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, path, nil, unix.AT_SYMLINK_NOFOLLOW)
}

// syncDirectory waits until the names in a directory are on disk. A directory that has been removed
// in the meantime needs no syncing.
func syncDirectory(path string) error {
	dir, err := openDirectory(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func openDirectory(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
}

func locate(dir string) contract.Location {
	var stat syscall.Stat_t
	if syscall.Stat(dir, &stat) != nil {
		return contract.Location{}
	}
	return contract.Location{Server: cmp.Or(bootID(), "local"), Database: fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)}
}

func statfs(path string) (stat unix.Statfs_t, err error) {
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Statfs(path, &stat)
	}
	if err != nil {
		err = &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	return stat, err
}
