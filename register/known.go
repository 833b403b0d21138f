package register

import (
	"maps"
	"slices"
	"time"
)

// known is what this process has last seen of an election.
type known struct {
	Entry
	seen    time.Time // when it saw the entry
	stamped time.Time // when it first saw a record with this stamp: for servers without a clock

	// Only replies to this process's requests set these. A notification may be about another
	// election of the same name, because all databases of a Redis share their channels.
	replyStamp int64
	replyClaim string
	older      int64 // the stamp of a reply that came after a newer one; 0 for none

	claim  string  // by which this process leads, or has led last
	stamps []int64 // that it has written as that leader, and that may be the latest
}

// recall returns what was last seen of an election, the zero Entry if that can't be relied
// on: a server that had a short memory has a longer one by now.
func (s *Store) recall(key string) Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.known[key]
	if k == nil || k.Memory != Forever {
		return Entry{}
	}
	entry := k.Entry
	entry.Now = entry.Now.Add(time.Since(k.seen))
	entry.Remembered = true
	return entry
}

// origin is how an entry has reached this process.
type origin int

const (
	reply origin = iota // to a Load or a Swap
	notification
)

// see notes what was found just now, and fills in what the server can't tell.
//
// The entry of a notification is remembered too, because the next bid then needs no Load. That is
// safe even if the entry is from another database: the server refuses a Swap with its version.
func (s *Store) see(key string, entry Entry, from origin) Entry {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.known[key]
	if k == nil {
		k = &known{seen: now}
		s.known[key] = k
		s.sweep(now)
	}
	if from == reply {
		// The reply is late, or older data have come back without the server's knowing (F15). A
		// quarantine is neither: after a loss, a clock that went back has stamped it, and each
		// candidate would start it again (F39).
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
		if !k.stamped.IsZero() && (k.written.Before(k.seen) || k.written.After(now)) { // it was since the last look: the writer's clock is wrong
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
	k := s.known[key]
	return k != nil && k.claim != "" && claim != k.claim && claim != k.replyClaim
}

// leads notes what this process is about to write as a leader.
func (s *Store) leads(key string, change Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.known[key]
	if k == nil {
		return
	}
	if k.claim != change.Claim {
		k.claim, k.stamps = change.Claim, nil
	}
	k.stamps = append(k.stamps, change.Stamp)
}

// led notes whether that was written. If the answer is lost, nobody knows.
func (s *Store) led(key string, change Change, written bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.known[key]
	if k == nil || k.claim != change.Claim {
		return
	}
	if written {
		k.stamps = slices.DeleteFunc(k.stamps, func(stamp int64) bool { return stamp < change.Stamp })
	} else if i := slices.Index(k.stamps, change.Stamp); i >= 0 {
		k.stamps = slices.Delete(k.stamps, i, i+1)
	}
}

// isCopied reports whether another has renewed the lease by which this process leads. A candidate that
// begins a quarantine stamps the record, too; and one that is older shows that the server lost data.
func (k *known) isCopied(entry Entry) bool {
	return entry.Claim != "" && entry.Claim == k.claim && entry.Quarantine == 0 && len(k.stamps) > 0 && entry.Stamp > slices.Max(k.stamps)
}

// bid is one whose outcome isn't known.
type bid struct {
	replaces  string // the version that its Swap replaces; "" if none is on its way
	withdrawn bool   // nothing more is to be sent for it
	begun     time.Time
	claim     string
}

func (s *Store) begin(claim string) *bid {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &bid{begun: time.Now(), claim: claim}
	s.open[claim] = b
	s.sweep(b.begun)
	return b
}

// expect notes which version the bid's Swap replaces that is on its way, "" for none, or that
// it was granted. It reports whether the bid still counts.
func (s *Store) expect(b *bid, replaces string, granted bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.withdrawn && (!granted || s.open[b.claim] != b) { // the Release of a grant may be lost: then it takes another (F08)
		return false
	}
	if b.replaces = replaces; granted {
		delete(s.open, b.claim) // from now on, its Release is a leader's
	}
	return true
}

// withdraw stops a bid. replaces is the version that its unanswered Swap expects; sent is
// false if there is none.
func (s *Store) withdraw(claim string) (replaces string, sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.open[claim]
	if b == nil {
		return "", true // it was answered
	}
	b.withdrawn = true
	return b.replaces, b.replaces != ""
}

// settle forgets a bid whose outcome is known.
func (s *Store) settle(claim string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, claim)
}

// idle is how long nobody need have asked about an election for it to be forgotten.
const idle = time.Hour

// sweep forgets what is idle, each time that there is twice as much. mu is held.
func (s *Store) sweep(now time.Time) {
	if len(s.known)+len(s.open) <= s.sweepAt {
		return
	}
	maps.DeleteFunc(s.known, func(_ string, k *known) bool { return now.Sub(k.seen) > idle })
	maps.DeleteFunc(s.open, func(_ string, b *bid) bool { return now.Sub(b.begun) > idle })
	s.sweepAt = 2*(len(s.known)+len(s.open)) + 100
}
