package replicasim

import (
	"context"
	"slices"
	"time"

	"example.com/leaderelection/internal/redisregister"
)

// listen applies a sentinel's notification of a failover. A client of rueidis also polls, and turns to
// another sentinel if its own has stopped.
func (c *client) listen() {
	if c.sentinel != nil && c.sentinel.isDown && !c.checks.MayMove {
		known := slices.Concat(c.listed, c.discovered)
		if i := slices.IndexFunc(known, func(s *sentinel) bool { return c.respondsTo(&c.host, &s.process) }); i >= 0 {
			c.sentinel = known[i]
			c.discovered = append(c.discovered, c.sentinel.peers...)
		}
	}
	if c.sentinel == nil || !c.respondsTo(&c.host, &c.sentinel.process) {
		return
	}
	if c.announced != c.sentinel.announced {
		c.announced = c.sentinel.announced
		c.keepOnly(c.announced)
	}
	if !c.checks.MayMove && c.now-c.refreshed > c.refreshEvery {
		c.refreshed = c.now
		c.keepOnly(c.sentinel.primary)
	}
}

func (c *client) keepOnly(primary *server) {
	c.idle = slices.DeleteFunc(c.idle, func(open *conn) bool { return open.server != primary })
}

// askForPrimary trusts the first sentinel that answers, as both client libraries do.
func (c *client) askForPrimary(ctx context.Context, subject string) (primary *server, err error) {
	c.lock()
	known := slices.Concat(c.listed, c.discovered)
	if c.sentinel != nil {
		known = slices.Insert(known, 0, c.sentinel)
	}
	// After the first, the clients ask all others at once.
	next := slices.IndexFunc(known, func(s *sentinel) bool { return c.respondsTo(&c.host, &s.process) })
	c.unlock()
	for _, s := range []*sentinel{known[0], known[max(next, 0)]} {
		_, err = c.exchange(ctx, exchange{
			from: &c.host, to: &s.process, subject: subject, timeout: sentinelTimeout,
			execute: func(time.Duration) (any, time.Duration, error) {
				primary = s.primary
				if c.sentinel != s {
					c.discovered = append(c.discovered, s.peers...)
				}
				c.sentinel = s
				c.announced = s.announced
				c.keepOnly(primary)
				return nil, 0, nil
			},
		})
		if err == nil {
			break
		}
	}
	return primary, err
}

func (c *client) connectToSentinel(ctx context.Context, addr string, use func(redisregister.Command) error) error {
	c.lock()
	s := c.sentinelAt(addr)
	c.unlock()
	_, err := c.exchange(ctx, exchange{
		from: &c.host, to: &s.process, subject: purposeOf(ctx), timeout: sentinelTimeout,
		execute: func(time.Duration) (any, time.Duration, error) {
			if c.noDialUntil > c.now {
				return nil, 0, errNoDNS
			}
			return nil, 0, use(func(args ...string) (any, error) { return c.sentinelCommand(s, args[1]), nil })
		},
	})
	return err
}
