package register

import (
	"context"
	"sync"
	"time"

	"example.com/leaderelection/contract"
)

// Pager is a [Lister] that can list its records in pages. A Store over it removes expired records
// page by page, so its memory does not depend on how many elections the database holds.
type Pager interface {
	// ListPage returns a few hundred records at most, by election, and the cursor of the next page.
	// The empty cursor starts a listing, and is returned with its last page. A page may be empty.
	// ListPage may omit records that were stamped within the time idle, or within their Keep.
	ListPage(ctx context.Context, idle time.Duration, cursor string) (records map[string]Record, next string, err error)
}

// onePage adapts a Lister that cannot page to the Pager interface.
type onePage struct{ Lister }

func (p onePage) ListPage(ctx context.Context, idle time.Duration, _ string) (map[string]Record, string, error) {
	records, err := p.List(ctx, idle)
	return records, "", err
}

// cleanup is the state of a Store's daily scan for expired records.
type cleanup struct {
	sync.Mutex
	started time.Time // when the latest scan started
	cursor  string    // cursor of the next page; "" when the scan is complete

	expired []string  // the elections of the current page that are still to be removed
	listed  time.Time // when that page was read

	// remover applies the rule for the current page. The Store itself would cache every election
	// that it removes for an hour.
	remover *Store
}

const (
	scanInterval = 24 * time.Hour
	retryHeldFor = 10 * time.Minute // how long a page waits for leases that seem to be held
	maxRemovals  = 10               // per heartbeat, because the next announcement waits for them
)

// cleanUp removes some expired records, unless the database does that automatically. Errors are
// ignored because no election depends on it, and the user may lack the permission.
func (s *Store) cleanUp(ctx context.Context) {
	lister, ok := s.register.(Lister)
	if !ok || !s.cleanup.TryLock() {
		return
	}
	defer s.cleanup.Unlock()
	c := &s.cleanup
	if len(c.expired) == 0 {
		pager, ok := lister.(Pager)
		if !ok {
			pager = onePage{lister}
		}
		c.scan(ctx, pager)
		c.remover = New(s.register)
	}
	for range min(len(c.expired), maxRemovals) {
		key := c.expired[0]
		c.expired = c.expired[1:]
		// If the server has no clock, a dead leader's lease ends one TTL after it was first seen.
		_, verdict, _ := c.remover.apply(ctx, request{key: key}, expire)
		if verdict == contract.Held && time.Since(c.listed) < retryHeldFor {
			c.expired = append(c.expired, key)
		}
	}
}

// scan reads pages until one has expired records. It uses at most half of the time that ctx has
// left, and continues at the next call, so that the announcement is not reported as failed.
func (c *cleanup) scan(ctx context.Context, pager Pager) {
	if c.cursor == "" {
		if time.Since(c.started) <= scanInterval {
			return
		}
		c.started = time.Now()
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	for first := true; len(c.expired) == 0 && (first || c.cursor != ""); first = false {
		records, next, err := pager.ListPage(ctx, week, c.cursor)
		if err != nil {
			if first { // this page may never work, so start again tomorrow
				c.cursor = ""
			}
			return
		}
		c.cursor, c.listed = next, time.Now()
		for key, record := range records {
			if record.isExpired(c.listed) {
				c.expired = append(c.expired, key)
			}
		}
	}
}
