package filestore

import (
	"sync"
	"time"
)

type holdID struct{ dir, claim string }

// A leaseHold is the hold of the latest grant or renewal that this Store has written for a lease.
type leaseHold struct {
	stamped time.Duration // the Uptime of that write
	release func()        // may be called more than once
}

// hold holds the locks of a lease until it expires, is renewed, or unhold is called. It reports
// whether this Store has held the lease before.
//
// Renewals can overlap, and finish in any order. The seal must remain that of the latest one, or the
// current record would look like a restored backup, and an older record would look current.
func (e election) hold(lease stored) (renewed bool, err error) {
	locks, err := e.lock(lease.File, e.anchors())
	if err != nil {
		return false, err
	}
	h := &leaseHold{stamped: lease.File.Stamped.Uptime, release: sync.OnceFunc(locks.release)}
	id := holdID{e.dir, lease.Claim}

	e.holdsMu.Lock()
	defer e.holdsMu.Unlock()
	previous, renewed := e.holds[id]
	if renewed && previous.stamped > h.stamped {
		h.release()
		return true, nil
	}
	if renewed {
		previous.release()
	}
	e.holds[id] = h
	time.AfterFunc(lease.Lease, func() { e.expireHold(id, h) })
	return renewed, nil
}

func (d *directory) expireHold(id holdID, h *leaseHold) {
	d.holdsMu.Lock()
	defer d.holdsMu.Unlock()
	h.release()
	if d.holds[id] == h {
		delete(d.holds, id)
	}
}

// unhold releases the locks of a lease that has ended, if this Store holds them. The entry remains
// until it expires, so that an earlier renewal that finishes late does not keep its locks.
func (e election) unhold(claim string) {
	e.holdsMu.Lock()
	defer e.holdsMu.Unlock()
	if h := e.holds[holdID{e.dir, claim}]; h != nil {
		h.release()
	}
}

// forgetHold undoes the hold of a lease that could not be confirmed. It leaves no entry, because an
// earlier renewal may still succeed, and then needs its own locks.
func (e election) forgetHold(claim string) {
	e.holdsMu.Lock()
	defer e.holdsMu.Unlock()
	id := holdID{e.dir, claim}
	if h := e.holds[id]; h != nil {
		h.release()
		delete(e.holds, id)
	}
}
