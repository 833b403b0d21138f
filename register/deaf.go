package register

import (
	"context"
	"slices"
	"time"

	"example.com/leaderelection/contract"
)

// Deaf says that some candidates of an election can't be woken. They find a vacancy by their next bid, so
// it is kept that much longer for who is named or preferred.
//
// It doesn't say who they are. So it takes one write a minute, however many there are: each write gets in
// the way of a renewal.
type Deaf struct {
	Wait  time.Duration // until each of them has bid again
	Until time.Time     // when they count as gone, unless one writes this again

	Unknown string `json:"-"` // see Marshal
}

// deafWait is 0 if all candidates can be woken.
func (e Entry) deafWait() time.Duration {
	if e.Deaf == nil || !e.Now.Before(e.Deaf.Until) {
		return 0
	}
	return e.Deaf.Wait
}

// noteDeaf is Follow for a candidate that can't be woken. It is waited for no longer than a leader that has crashed.
func noteDeaf(bid contract.Bid) Rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		c, verdict, err := Follow(bid)(e)
		wait, lasts := min(bid.Retry, bid.TTL), max(2*time.Minute, presence(bid.Candidate))
		if noted := e.deafWait(); wait > noted || wait == noted && noted > 0 && e.Deaf.Until.Sub(e.Now) < lasts/2 {
			if c == nil {
				c = e.change()
			}
			c.Deaf = &Deaf{Wait: wait, Until: e.Now.Add(lasts)}
		}
		return c, verdict, err
	}
}

// isDeaf reports whether a candidate of this process can't be woken. It asks nobody.
func (s *Store) isDeaf(l listener) bool {
	switch database := s.register.(type) {
	case Watcher:
		knows, ok := database.(DeafWatcher)
		return ok && knows.IsDeaf(l.key, l.id)
	case Streamer:
		return s.streamWarning(l) != ""
	default:
		return true
	}
}

// isThere reports whether a candidate may come for a vacancy: it listens, or it may be one of those who can't.
func (s *Store) isThere(ctx context.Context, key, id string, e Entry) bool {
	if s.hears(ctx, key, id) {
		return true
	}
	if e.deafWait() == 0 {
		return false
	}
	books, ok := s.register.(Bookkeeper)
	if !ok {
		return true
	}
	present, _, err := books.Books(ctx, key, 1)
	return err != nil || slices.ContainsFunc(present, func(p contract.Presence) bool { return p.ID == id && e.Now.Before(p.Until) })
}
