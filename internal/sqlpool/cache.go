package sqlpool

import (
	"sync"
	"time"
)

// sweepInterval is how long a Cache can keep the memory of an expired entry.
const sweepInterval = 5 * time.Second

// Cache is a map whose entries expire. A Store uses it for data about an election or a candidate,
// because the Store cannot always tell when to delete that data. It learns that a candidate has
// stopped only when the candidate's subscription to notifications ends, and TryLead and queries
// never subscribe. The zero value is ready to use, and is safe for concurrent use.
type Cache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]cached[V] // nil unless a sweep is scheduled
}

type cached[V any] struct {
	value   V
	expires time.Time
}

// Get returns the value for key, and reports whether there is one that has not expired.
func (c *Cache[K, V]) Get(key K) (value V, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if entry := c.entries[key]; time.Now().Before(entry.expires) {
		return entry.value, true
	}
	return value, false
}

// Put stores a value that expires after lifetime.
func (c *Cache[K, V]) Put(key K, value V, lifetime time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[K]cached[V]{}
		time.AfterFunc(sweepInterval, c.sweep)
	}
	c.entries[key] = cached[V]{value: value, expires: time.Now().Add(lifetime)}
}

// Delete removes the value for key, if there is one.
func (c *Cache[K, V]) Delete(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.entries, key)
}

// sweep frees the expired entries. It copies the others, because a map never shrinks.
func (c *Cache[K, V]) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	kept := map[K]cached[V]{}
	for key, entry := range c.entries {
		if now.Before(entry.expires) {
			kept[key] = entry
		}
	}
	c.entries = nil
	if len(kept) > 0 {
		c.entries = kept
		time.AfterFunc(sweepInterval, c.sweep)
	}
}
