//go:build linux || darwin

package filestore

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"example.com/leaderelection/contract"
)

// Flags for [os.OpenFile].
const (
	openDirectory = os.O_RDONLY | syscall.O_DIRECTORY
	noFollow      = syscall.O_NOFOLLOW
)

var errReadOnly, errNotDirectory, errNameTooLong, errLinkLoop error = syscall.EROFS, syscall.ENOTDIR, syscall.ENAMETOOLONG, syscall.ELOOP

func ownerOf(info fs.FileInfo) (user, group int) {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(stat.Uid), int(stat.Gid)
	}
	return -1, -1
}

func locate(dir string) contract.Location {
	var stat syscall.Stat_t
	if syscall.Stat(dir, &stat) != nil {
		return contract.Location{}
	}
	return contract.Location{Server: cmp.Or(bootID(), "local"), Database: fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)}
}

func statfs(path string) (stat syscall.Statfs_t, err error) {
	for err = syscall.EINTR; err == syscall.EINTR; {
		err = syscall.Statfs(path, &stat)
	}
	if err != nil {
		err = &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	return stat, err
}
