package filestore

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// After each grant or renewal, the leader holds two kinds of file lock: a mark, which shows that
// the election has a leader, and a seal, which identifies the record that the leader wrote last
// (see marks.go). The locks of one write are called its hold.
//
// The writes of one lease can overlap, because a slow renewal is sent a second time, and a leader
// that stops does not wait for its renewal. They can also finish in any order. If a write took its
// locks after a later renewal or after the release, the locks would not match the current record,
// which would then look like a restored backup. Each write therefore reserves its hold before it
// writes the record, so that a later write can cancel the reservation.

type holdID struct{ dir, claim string }

// A leaseHold is the hold of one grant or renewal.
type leaseHold struct {
	id holdID

	// All holds of a lease share this mutex, so that the lease's mark cannot be unlocked by one
	// hold and then locked again by another. A record that was written in between would not list
	// the mark, and would then look as if it had lost a lease.
	mu    *sync.Mutex
	locks hold // nil until the record has been written
}

// reserveHold returns a hold without locks, which the caller must pass to hold or dropHold.
func (e election) reserveHold(claim string) *leaseHold {
	h := &leaseHold{id: holdID{e.dir, claim}, mu: new(sync.Mutex)}
	e.holdsMu.Lock()
	defer e.holdsMu.Unlock()
	earlier := e.holds[h.id]
	if len(earlier) > 0 {
		h.mu = earlier[0].mu
	}
	e.holds[h.id] = append(earlier, h)
	return h
}

// errLeaseEnded means that hold took no locks, because this Store has ended the lease since the hold
// was reserved.
var errLeaseEnded = errors.New("the lease ended while it was being written")

// hold takes the locks that h has reserved. They stay locked until the lease expires or is renewed,
// or until unhold is called. It reports whether h has replaced an earlier hold of the lease.
func (e election) hold(h *leaseHold, lease stored) (renewed bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := e.holdsOf(h.id)
	// If the holds have another mutex than h, then all holds were dropped after h was reserved, and
	// the current ones were reserved later.
	if len(all) == 0 || all[0].mu != h.mu {
		return false, errLeaseEnded
	}
	position := slices.Index(all, h)
	if position < 0 { // a later renewal holds the locks
		return false, nil
	}
	h.locks, err = e.lock(lease.File, e.anchors())
	if err != nil {
		e.dropLocked(h)
		return false, err
	}
	e.dropLocked(all[:position]...)
	time.AfterFunc(lease.Lease, func() { e.dropHold(h) })
	return position > 0, nil
}

// unhold drops all of this Store's holds of a lease.
func (e election) unhold(claim string) {
	all := e.holdsOf(holdID{e.dir, claim})
	if len(all) == 0 {
		return
	}
	all[0].mu.Lock()
	defer all[0].mu.Unlock()
	e.dropLocked(all...)
}

func (d *directory) holdsOf(id holdID) []*leaseHold {
	d.holdsMu.Lock()
	defer d.holdsMu.Unlock()
	return slices.Clone(d.holds[id])
}

// dropHold releases the locks of h, or keeps h from taking them. It may be called more than once.
func (d *directory) dropHold(h *leaseHold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	d.dropLocked(h)
}

// dropLocked is like dropHold, for holds whose mutex the caller has locked.
func (d *directory) dropLocked(holds ...*leaseHold) {
	for _, h := range holds {
		h.locks.release()
		h.locks = nil

		d.holdsMu.Lock()
		d.holds[h.id] = slices.DeleteFunc(d.holds[h.id], func(other *leaseHold) bool { return other == h })
		if len(d.holds[h.id]) == 0 {
			delete(d.holds, h.id)
		}
		d.holdsMu.Unlock()
	}
}
