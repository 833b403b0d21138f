// Package listing tracks what a store has written to the member list for one instance of an
// election, so that the instance can remove it when it leaves.
//
// The election knows when the instance leaves, but only the store knows whether a request has listed
// it, and with which priority. They share a [Listing] through the contexts of bids and watches,
// which pass through every wrapper of a store.
package listing

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Key is the context key of a *Listing.
type Key struct{}

// From returns the Listing of ctx, or nil if the request does not come from a candidate.
func From(ctx context.Context) *Listing {
	l, _ := ctx.Value(Key{}).(*Listing)
	return l
}

// A Leaver is a register.Register that can remove a candidate from the member list before its entry
// expires.
//
// Leave is not called for the entry of the bid that won the lease, so that an uncontended lock costs
// no further request. The Register should remove that entry with the grant, or when the candidate's
// watch is canceled.
type Leaver interface {
	// Leave removes a candidate that has left the election from the member list. The priorities are
	// those of its recent bids, for a Register that lists each priority separately. Another instance
	// can have the same id, so a later Load must list that id again.
	Leave(ctx context.Context, key, id string, priorities []int) error
}

// A Member identifies an instance in the member list of a store.
type Member struct {
	Store   Leaver
	Key, ID string
}

// A Listing holds an instance's entries in a member list. The zero value is empty. The methods for
// stores (Add, Drop and Hold) do nothing if the Listing is nil.
type Listing struct {
	mu       sync.Mutex
	member   Member
	entries  []entry
	failedAt time.Time       // when a request that may have listed the instance last failed
	watches  []chan struct{} // see Hold
}

// An entry is kept for each priority, because Redis lists each priority separately.
type entry struct {
	priority int
	until    time.Time
}

// Add records that a request has listed the member for the given lifetime. If the request has failed,
// it may have been executed nevertheless.
func (l *Listing) Add(member Member, priority int, lifetime time.Duration, failed bool) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.member = member
	l.entries = slices.DeleteFunc(l.entries, func(e entry) bool { return e.priority == priority || e.until.Before(now) })
	l.entries = append(l.entries, entry{priority: priority, until: now.Add(lifetime)})
	if failed {
		l.failedAt = now
	}
}

// Drop records that the entry with the given priority needs no removal.
func (l *Listing) Drop(priority int) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = slices.DeleteFunc(l.entries, func(e entry) bool { return e.priority == priority })
}

// Hold makes Remove wait until done is called. It is for a watch that removes the instance from the
// member list in the background when it is canceled, because a process could otherwise exit first.
func (l *Listing) Hold() (done func()) {
	if l == nil {
		return func() {}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	ended := make(chan struct{})
	l.watches = append(l.watches, ended)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.watches = slices.DeleteFunc(l.watches, func(other chan struct{}) bool { return other == ended })
		close(ended)
	}
}

// IsEmpty reports whether Remove has nothing to do.
func (l *Listing) IsEmpty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.priorities()) == 0 && len(l.watches) == 0
}

// priorities returns the priorities of the entries that have not expired. l.mu must be held.
func (l *Listing) priorities() (priorities []int) {
	for _, e := range l.entries {
		if time.Now().Before(e.until) {
			priorities = append(priorities, e.priority)
		}
	}
	return priorities
}

// LateBidWait is how long after a failed bid the removal is sent at the earliest. A client can return
// from a canceled request before the server has executed it, and such a bid would list the instance
// again if the removal overtook it.
const LateBidWait = 100 * time.Millisecond

// Remove removes the instance from the member list, with at most one request. The instance's watches
// must have been canceled, and its bids must have returned. Remove makes one attempt, because the
// entries expire anyway.
func (l *Listing) Remove(ctx context.Context) error {
	l.mu.Lock()
	member := l.member
	priorities := l.priorities()
	notBefore := l.failedAt.Add(LateBidWait)
	watches := slices.Clone(l.watches)
	l.entries = nil
	l.mu.Unlock()

	if len(priorities) > 0 {
		select {
		case <-time.After(time.Until(notBefore)):
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := member.Store.Leave(ctx, member.Key, member.ID, priorities); err != nil {
			return err
		}
	}
	for _, ended := range watches {
		select {
		case <-ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
