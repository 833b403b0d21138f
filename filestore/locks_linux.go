package filestore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// anchors returns the directories in which a leader locks one byte, its mark, as evidence of its
// lease (see marks.go). They are the store directory and its ancestors on the same mount, with and
// without symbolic links resolved. Directories above the mount are left out, because they can be
// shared with a sandbox that has a different store at the same path.
//
// Each anchor has an offset at which the election's range of bytes starts. The offset depends only
// on the path from the anchor down to the election, so containers that share a volume agree on the
// offsets wherever they mount the volume.
func (e election) anchors() []anchor {
	paths := []string{e.path}
	if resolved, err := filepath.EvalSymlinks(e.path); err == nil && resolved != e.path {
		paths = append(paths, resolved)
	}
	var anchors []anchor
	for _, path := range paths {
		var storeMount uint64
		for below := filepath.Base(e.dir); ; path, below = filepath.Dir(path), filepath.Join(filepath.Base(path), below) {
			if mount := mountOf(path); storeMount == 0 {
				storeMount = mount
			} else if mount != 0 && mount != storeMount {
				break
			}
			anchors = append(anchors, anchor{path, offsetOf(below)})
			if path == filepath.Dir(path) {
				break
			}
		}
	}
	return anchors
}

// mountOf returns the ID of the mount that contains path. It returns 0 if the path does not exist,
// or if the kernel is older than 5.8.
func mountOf(path string) uint64 {
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &stat) != nil {
		return 0
	}
	return stat.Mnt_id
}

// A lockedDirectory holds all of this process's locks in one directory, on one descriptor. They are
// open file description locks, so closing another descriptor of the directory does not release them.
type lockedDirectory struct {
	file *os.File
	id   inode
	// held lists the locked marks by the offset of their anchor. A mark appears once for each call
	// of lock that has not been undone.
	held map[int64][]int64
}

type inode struct{ device, number uint64 }

var (
	lockedMu          sync.Mutex // guards lockedDirectories and its values
	lockedDirectories = map[inode]*lockedDirectory{}
)

// use calls f with the directory that is currently at the anchor's path. It avoids opening that
// directory again, because closing a descriptor makes the kernel search all of its locks.
func (a anchor) use(f func(*lockedDirectory) error) error {
	info, err := os.Stat(a.path)
	if err != nil {
		return err
	}
	if used, err := useInode(info, nil, f); used {
		return err
	}
	file, err := openDirectory(a.path) // without the mutex, because a disk can hang
	if err != nil {
		return err
	}
	info, err = file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	_, err = useInode(info, file, f)
	return err
}

// useInode calls f with the directory that info describes, unless that directory is not open yet and
// file is nil. It takes ownership of file.
func useInode(info fs.FileInfo, file *os.File, f func(*lockedDirectory) error) (used bool, err error) {
	stat := info.Sys().(*syscall.Stat_t)    // always true on Linux
	id := inode{uint64(stat.Dev), stat.Ino} //nolint:unconvert // Dev has 32 bits on MIPS
	lockedMu.Lock()
	defer lockedMu.Unlock()
	dir := lockedDirectories[id]
	switch {
	case dir == nil && file == nil:
		return false, nil
	case dir == nil:
		dir = &lockedDirectory{file, id, map[int64][]int64{}}
		lockedDirectories[id] = dir
	case file != nil:
		_ = file.Close()
	}
	defer dir.closeIfUnused()
	return true, f(dir)
}

func (dir *lockedDirectory) closeIfUnused() {
	if len(dir.held) == 0 {
		delete(lockedDirectories, dir.id)
		_ = dir.file.Close()
	}
}

// lock locks one byte of the anchor until unlock is called, which must happen exactly once.
func (a anchor) lock(mark int64) (unlock func(), err error) {
	err = a.use(func(dir *lockedDirectory) error {
		if !slices.Contains(dir.held[a.offset], mark) {
			if err := dir.fcntl(unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: a.offset + mark, Len: 1}); err != nil {
				return err
			}
		}
		dir.held[a.offset] = append(dir.held[a.offset], mark)
		unlock = func() { dir.unlock(a.offset, mark) }
		return nil
	})
	return unlock, err
}

func (dir *lockedDirectory) unlock(offset, mark int64) {
	lockedMu.Lock()
	defer lockedMu.Unlock()
	i := slices.Index(dir.held[offset], mark)
	rest := slices.Delete(dir.held[offset], i, i+1)
	dir.held[offset] = rest
	if len(rest) == 0 {
		delete(dir.held, offset)
	}
	if !slices.Contains(rest, mark) {
		_ = dir.fcntl(unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK, Start: offset + mark, Len: 1})
	}
	dir.closeIfUnused()
}

// locked returns the marks that any process has locked in the anchor.
func (a anchor) locked() (marks []int64, err error) {
	err = a.use(func(dir *lockedDirectory) error {
		marks = slices.Clone(dir.held[a.offset]) // a query ignores the locks of its own descriptor
		// A query returns an arbitrary lock in a range, so the ranges on both sides need another query.
		for ranges := [][2]int64{{0, markRange - 1}}; len(ranges) > 0; ranges = ranges[1:] {
			first, last := ranges[0][0], ranges[0][1]
			if first > last {
				continue
			}
			lock := unix.Flock_t{Type: unix.F_WRLCK, Start: a.offset + first, Len: last - first + 1}
			if err := dir.fcntl(unix.F_OFD_GETLK, &lock); err != nil {
				return err
			}
			if mark := lock.Start - a.offset; lock.Type != unix.F_UNLCK && lock.Len == 1 { // longer locks are not marks
				marks = append(marks, mark)
				ranges = append(ranges, [2]int64{first, mark - 1}, [2]int64{mark + 1, last})
			}
		}
		return nil
	})
	return marks, err
}

func (dir *lockedDirectory) fcntl(command int, lock *unix.Flock_t) error {
	switch err := unix.FcntlFlock(dir.file.Fd(), command, lock); {
	case errors.Is(err, unix.EINVAL): // an old kernel, or a sandbox
		return errors.ErrUnsupported
	case err != nil:
		return &fs.PathError{Op: "fcntl", Path: dir.file.Name(), Err: err}
	}
	return nil
}
