package register

import (
	"maps"
	"slices"
	"time"
)

// A cacheEntry is what this process last saw of an election.
type cacheEntry struct {
	Entry
	seen    time.Time // when the entry was seen
	stamped time.Time // when this stamp was first seen; used if the server has no clock

	// Only replies to this process's requests set these. A notification may be about another
	// election of the same name, because all databases of a Redis share their channels.
	replyStamp int64
	replyClaim string
	older      int64 // stamp of a reply that arrived after a newer one; 0 if none

	claim  string  // the claim under which this process leads, or last led
	stamps []int64 // stamps it wrote under that claim that may still be the latest
}

// cached returns the last entry seen for an election. It returns the zero Entry if there is none or
// if its Memory was limited, because the server's Memory has grown since and the cached value is
// unreliable.
func (s *Store) cached(key string) Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.cache[key]
	if k == nil || k.Memory != Forever {
		return Entry{}
	}
	entry := k.Entry
	entry.Now = entry.Now.Add(time.Since(k.seen))
	entry.Remembered = true
	return entry
}

// origin is how an entry reached this process.
type origin int

const (
	reply origin = iota // the result of a Load or Swap
	notification
)

// observe caches an entry that was just received, and returns it with the fields that the server
// cannot provide filled in.
//
// Entries from notifications are cached too, so that the next bid needs no Load. That is safe even
// if the entry is from another database, because the server rejects a Swap with that entry's
// version.
func (s *Store) observe(key string, entry Entry, from origin) Entry {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.cache[key]
	if k == nil {
		k = &cacheEntry{seen: now}
		s.cache[key] = k
		s.sweep(now)
	}
	if from == reply {
		// An older stamp means that the reply is late, or that older data was restored without the
		// server noticing (F15 in docs/failures.md). A quarantined record is neither: it was
		// stamped after a data loss by a clock that had been set back, and treating it as older
		// would make every candidate restart the quarantine (F39).
		if entry.Stamp < k.replyStamp && entry.Quarantine == 0 {
			k.older = entry.Stamp
		}
		k.replyStamp, k.replyClaim = entry.Stamp, entry.Claim
	}
	if k.older != 0 && entry.Stamp == k.older {
		entry.Memory = 0
	}
	if k.stamped.IsZero() || k.Term != entry.Term || k.Stamp != entry.Stamp {
		k.written = time.UnixMicro(entry.Stamp)
		// The write happened after the previous observation and before now. If its stamp is outside
		// that range, the writer's clock is wrong.
		if !k.stamped.IsZero() && (k.written.Before(k.seen) || k.written.After(now)) {
			k.written = now
		}
		k.stamped = now
	}
	if entry.Age < 0 {
		entry.Age = now.Sub(k.stamped)
		entry.written = k.written
	}
	if entry.Now.IsZero() {
		entry.Now = now.Round(0)
	}
	entry.Copied = k.isCopied(entry)
	k.Entry, k.seen = entry, now
	return entry
}

// isUnrelated reports whether a claim is neither the last one that this process has written nor the
// one in the server's last reply. It is false in a process that has never written a lease.
func (s *Store) isUnrelated(key, claim string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.cache[key]
	return k != nil && k.claim != "" && claim != k.claim && claim != k.replyClaim
}

// startLeaderWrite records the claim and stamp that this process is about to write as the leader.
func (s *Store) startLeaderWrite(key string, change Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.cache[key]
	if k == nil {
		return
	}
	if k.claim != change.Claim {
		k.claim, k.stamps = change.Claim, nil
	}
	k.stamps = append(k.stamps, change.Stamp)
}

// finishLeaderWrite records whether a change passed to startLeaderWrite was written. It is not
// called if the response is lost, because the outcome is then unknown.
func (s *Store) finishLeaderWrite(key string, change Change, written bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.cache[key]
	if k == nil || k.claim != change.Claim {
		return
	}
	if written {
		k.stamps = slices.DeleteFunc(k.stamps, func(stamp int64) bool { return stamp < change.Stamp })
	} else if i := slices.Index(k.stamps, change.Stamp); i >= 0 {
		k.stamps = slices.Delete(k.stamps, i, i+1)
	}
}

// isCopied reports whether another process has renewed the lease that this process holds. Two kinds
// of foreign stamp don't count: a candidate that starts a quarantine also stamps the record, and an
// older stamp means that the server lost data.
func (k *cacheEntry) isCopied(entry Entry) bool {
	return entry.Claim != "" && entry.Claim == k.claim && entry.Quarantine == 0 && len(k.stamps) > 0 && entry.Stamp > slices.Max(k.stamps)
}

// A pendingBid is a bid whose outcome is not known yet.
type pendingBid struct {
	replaces  string // the version that its in-flight Swap replaces; "" if none is in flight
	withdrawn bool   // no further requests may be sent for the bid
	started   time.Time
	claim     string
}

func (s *Store) startBid(claim string) *pendingBid {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &pendingBid{started: time.Now(), claim: claim}
	s.pending[claim] = b
	s.sweep(b.started)
	return b
}

// updateBid records the version that the bid's in-flight Swap replaces ("" if none is in flight),
// or that the bid was granted. It reports whether the bid is still valid.
func (s *Store) updateBid(b *pendingBid, replaces string, granted bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A withdrawn bid that was granted stays valid while it is pending: its Release may have been
	// lost, and then another Release is needed (F08 in docs/failures.md).
	if b.withdrawn && (!granted || s.pending[b.claim] != b) {
		return false
	}
	if b.replaces = replaces; granted {
		delete(s.pending, b.claim) // from now on, Release treats the claim as a leader's
	}
	return true
}

// withdraw prevents further requests for a bid. replaces is the version that the bid's in-flight
// Swap expects. sent is false if the bid is pending and has no Swap in flight, so that there is
// nothing to release.
func (s *Store) withdraw(claim string) (replaces string, sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.pending[claim]
	if b == nil {
		return "", true // the bid has already completed
	}
	b.withdrawn = true
	return b.replaces, b.replaces != ""
}

// finishBid stops tracking a bid whose outcome is known.
func (s *Store) finishBid(claim string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pending, claim)
}

// idleTimeout is how long an unused cache entry or pending bid is kept.
const idleTimeout = time.Hour

// sweep evicts idle cache entries and pending bids whenever their number has doubled. s.mu must be
// held.
func (s *Store) sweep(now time.Time) {
	if len(s.cache)+len(s.pending) <= s.sweepAt {
		return
	}
	maps.DeleteFunc(s.cache, func(_ string, k *cacheEntry) bool { return now.Sub(k.seen) > idleTimeout })
	maps.DeleteFunc(s.pending, func(_ string, b *pendingBid) bool { return now.Sub(b.started) > idleTimeout })
	s.sweepAt = 2*(len(s.cache)+len(s.pending)) + 100
}
