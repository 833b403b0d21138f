//go:build linux || darwin

package filestore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Whoever may write to the store directory may use every election in it. Each new file and
// subdirectory therefore gets the same access rights as the store directory, regardless of who
// creates it, and with which umask.

// makeSubdirectory creates a directory that inherits the store directory's access rights.
func (d *directory) makeSubdirectory(name string) error {
	if err := os.Mkdir(name, 0o700); err != nil {
		return err
	}
	dir, err := os.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	return errors.Join(d.inheritAccess(dir), dir.Close())
}

// inheritAccess gives a new file or subdirectory the access rights of the store directory. It
// ignores refusals, because some file systems have no owners, permissions or ACLs.
func (d *directory) inheritAccess(file *os.File) error {
	store, err := os.Stat(d.path)
	if err != nil {
		return err
	}
	own, err := file.Stat()
	if err != nil {
		return err
	}
	// Avoid needless calls, because a system call filter may kill a process that calls chown.
	want, got := ownerOf(store), ownerOf(own)
	if got.user == 0 && want.user != 0 && file.Chown(want.user, want.group) == nil {
		got = want
	} else if got.group != want.group && store.Mode()&0o070 != 0 && file.Chown(-1, want.group) == nil {
		got.group = want.group
	}
	inherit := func(mode fs.FileMode) fs.FileMode {
		if own.IsDir() {
			return mode
		}
		// Files can be readable by everyone, because the permissions of the election's subdirectory
		// already keep out the users who may not read them.
		return mode&0o666 | 0o444
	}
	_ = file.Chmod(inherit(store.Mode().Perm()))
	inheritACL(file, got, d.path, store, inherit)
	return nil
}

// An owner is the user and group of a file.
type owner struct{ user, group int }

func ownerOf(info fs.FileInfo) owner {
	stat := info.Sys().(*syscall.Stat_t) // always true on Unix
	return owner{int(stat.Uid), int(stat.Gid)}
}

// mayRemove reports whether this user may remove the election's subdirectory. In a sticky
// directory, only root and the owners of the two directories may.
func (e election) mayRemove() bool {
	store, storeErr := os.Stat(e.path)
	subdirectory, err := os.Lstat(e.dir)
	if storeErr != nil || err != nil || store.Mode()&fs.ModeSticky == 0 {
		return true
	}
	user := os.Geteuid()
	return user == 0 || user == ownerOf(store).user || user == ownerOf(subdirectory).user
}

// checkWritable returns an error unless this user may create files in dir.
func checkWritable(dir string) error {
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return &fs.PathError{Op: "access", Path: dir, Err: err}
	}
	return nil
}

// shareRemedy returns the advice for a subdirectory that has fewer rights than the store directory.
func (d *directory) shareRemedy(subdirectory string) string {
	const remedy = "give it and its files the owner, group, permissions and any ACL of the store directory"
	store, err := os.Stat(d.path)
	if err != nil {
		return remedy
	}
	owner := ownerOf(store)
	return fmt.Sprintf("%s: sudo chown -R %d:%d %q && sudo chmod -R %o %[4]q", remedy, owner.user, owner.group, subdirectory, store.Mode().Perm())
}
