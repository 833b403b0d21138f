package redisregister

import (
	"context"
	"time"

	"example.com/leaderelection"
)

// A checkWait holds requests back until the next check for a new primary (see [successorCheck]) has
// ended, but at most for longestWait.
type checkWait struct {
	done <-chan struct{}
	end  context.CancelFunc
}

// longestWait keeps a check that hangs from making a request time out.
const longestWait = time.Second

// requestCheck returns the checkWait for which a request of the given election must wait, or nil if
// the request can be sent at once.
//
// A wait is needed only while the Store still uses an old primary, although new connections reach a
// promoted replica. An election that is new to the Store, or has been idle, may already have a
// leader on that new primary, so requestCheck schedules a check before the election's first
// request. Only one check runs at a time, so elections that start together share a connection.
func (c *successorCheck) requestCheck(key string) *checkWait {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isOutdated || c.replaced == c.current {
		return nil
	}
	if election, isTracked := c.elections[key]; isTracked {
		return election.wait
	}
	if c.wait == nil {
		waiting, end := context.WithTimeout(context.Background(), longestWait)
		c.wait = &checkWait{done: waiting.Done(), end: end}
	}
	c.elections[key] = activity{ttl: leaderelection.DefaultLockTTL, last: time.Now(), wait: c.wait}
	c.setTimer()
	return c.wait
}
