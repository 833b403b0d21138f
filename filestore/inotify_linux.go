package filestore

import (
	"context"
	"encoding/binary"
	"os"
	"sync"
	"syscall"
	"time"
)

// maxEventWait limits the wait for an event, because there is none if a directory above the store is
// replaced, or if the kernel's queue overflows.
const maxEventWait = 2 * time.Second

// inotify is this process's only inotify instance, because a user may have only 128 by default.
var inotify struct {
	sync.Mutex
	users int
	fd    int
	file  *os.File                 // of fd; nil if the instance is not open
	moved map[uint32]chan struct{} // by watch descriptor
}

// holdInotify keeps the instance from being closed until release is called.
func holdInotify() (release func()) {
	inotify.Lock()
	defer inotify.Unlock()
	inotify.users++
	return func() {
		inotify.Lock()
		defer inotify.Unlock()
		inotify.users--
		if inotify.users == 0 && inotify.file != nil {
			_ = inotify.file.Close()
			inotify.file = nil
		}
	}
}

// awaitEvent waits until version may no longer be current. It returns immediately if the election
// has no such head or inotify is unavailable, so that the caller polls. The caller must hold inotify.
func (e election) awaitEvent(ctx context.Context, version string) {
	headMoved := whenMoved(e.file(headPrefix + version))
	if headMoved == nil {
		return
	}
	storeMoved := whenMoved(e.path)
	if !e.hasHead(version) { // it has moved while the watches were added
		return
	}
	select {
	case <-headMoved:
	case <-storeMoved:
	case <-ctx.Done():
	case <-time.After(maxEventWait):
	}
}

// whenMoved returns a channel that is closed when the file is renamed or deleted, or nil after an error.
func whenMoved(path string) <-chan struct{} {
	inotify.Lock()
	defer inotify.Unlock()
	if inotify.file == nil {
		fd, err := syscall.InotifyInit1(syscall.IN_CLOEXEC | syscall.IN_NONBLOCK)
		if err != nil {
			return nil
		}
		inotify.fd = fd
		inotify.file = os.NewFile(uintptr(fd), "inotify")
		inotify.moved = map[uint32]chan struct{}{}
		go readEvents(inotify.file, inotify.moved)
	}
	added, err := syscall.InotifyAddWatch(inotify.fd, path, syscall.IN_MOVE_SELF|syscall.IN_DELETE_SELF|syscall.IN_ONESHOT)
	if err != nil {
		return nil
	}
	descriptor := uint32(added) // all who watch one file get the same
	if inotify.moved[descriptor] == nil {
		inotify.moved[descriptor] = make(chan struct{})
	}
	return inotify.moved[descriptor]
}

// readEvents runs until the instance is closed. The events that we ask for have no name, so their size
// is fixed. Each starts with its watch descriptor and its mask.
func readEvents(file *os.File, moved map[uint32]chan struct{}) {
	buffer := make([]byte, 4096)
	for {
		n, err := file.Read(buffer)
		if err != nil {
			return
		}
		inotify.Lock()
		for at := 0; at < n; at += syscall.SizeofInotifyEvent {
			descriptor := binary.NativeEndian.Uint32(buffer[at:])
			mask := binary.NativeEndian.Uint32(buffer[at+4:])
			switch waiters := moved[descriptor]; {
			case waiters == nil:
			case mask&syscall.IN_MOVE_SELF != 0:
				close(waiters)
			default: // let "rm -r" finish before a follower creates the election again
				time.AfterFunc(minPollInterval, func() { close(waiters) })
			}
			delete(moved, descriptor)
		}
		inotify.Unlock()
	}
}
