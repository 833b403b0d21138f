package filestore

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"
)

// The files alone cannot distinguish a new directory from one that was deleted under a live leader,
// or a current record from one that was restored from a backup. Waiting for a LockTTL just in case
// would delay every first election. Instead, a leader leaves evidence in the kernel, where deleting
// files cannot erase it.
//
// That evidence is a mark: a read lock on one byte of the store directory and of each of its
// ancestors on the same mount, held until the lease is renewed, is released or expires. The upper
// bits of the offset identify the election, and the lower bits are a random number that is also in
// the record. A mark that the record does not list proves that a record was lost, and the rules
// start a quarantine.
//
// Marks block no process. Read locks don't conflict with each other, a directory cannot be opened
// for a write lock, and other processes only query them. They vanish when their process exits.

// markRange is the number of offsets per election. The remaining 40 bits identify the election.
const markRange = 1 << 23

// newMark returns an even number, because the kernel merges adjacent locks of one descriptor.
func newMark() int64 { return 2 + 2*rand.Int64N(markRange/2-1) }

// A markID identifies a mark that this process holds.
type markID struct {
	dir  string
	mark int64
}

// An anchor is a directory that carries marks, with the start of one election's offsets in it.
type anchor struct {
	path   string
	offset int64
}

func offsetOf(name string) int64 {
	sum := sha256.Sum256([]byte(name))
	return int64(binary.BigEndian.Uint64(sum[:])>>1) &^ (markRange - 1)
}

// isUnusable reports whether err means that a directory cannot be locked at all. The store then
// skips that anchor and relies on the locks in the others.
func isUnusable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported)
}

// heldMarks returns the election's marks that any process holds, sorted.
func (e election) heldMarks() ([]int64, error) {
	var all []int64
	for _, a := range e.anchors() {
		marks, err := a.locked()
		if err != nil && !isUnusable(err) {
			return nil, err
		}
		all = append(all, marks...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// mark holds a mark for the duration of a lease, or until unmark is called.
func (e election) mark(mark int64, lease time.Duration) error {
	var unlocks []func()
	unlockAll := func() {
		for _, unlock := range unlocks {
			unlock()
		}
	}
	for _, a := range e.anchors() {
		if unlock, err := a.lock(mark); err == nil {
			unlocks = append(unlocks, unlock)
		} else if !isUnusable(err) {
			unlockAll()
			return err
		}
	}
	e.marks.Store(markID{e.dir, mark}, unlockAll)
	time.AfterFunc(lease, func() { e.unmark(mark) })
	return nil
}

// unmark removes a mark if this Store holds it.
func (e election) unmark(mark int64) {
	if unlock, held := e.marks.LoadAndDelete(markID{e.dir, mark}); held {
		unlock.(func())() //nolint:forcetypeassert // the map holds only functions
	}
}
