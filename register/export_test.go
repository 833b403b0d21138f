package register

import "slices"

// Remembers tells how many elections and open bids a Store has in mind.
func (s *Store) Remembers() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.known) + len(s.open)
}

// Copy returns a Store that knows the same, as in the copy of a machine.
func (s *Store) Copy() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := New(s.register)
	for key, k := range s.known {
		copied := *k
		copied.stamps = slices.Clone(k.stamps)
		c.known[key] = &copied
	}
	return c
}

// Cached returns how many elections a Store has cached.
func Cached(s *Store) int { return len(s.known) }
