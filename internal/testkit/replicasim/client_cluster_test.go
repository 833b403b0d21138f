package replicasim

import (
	"context"
	"strings"
	"time"

	"example.com/leaderelection/internal/redisregister"
)

// refreshOwner asks one of the Cluster's nodes for its view.
func (c *client) refreshOwner() {
	var views []view
	for _, s := range c.servers {
		if !s.isTool && c.respondsTo(&c.host, &s.process) {
			views = append(views, s.view)
		}
	}
	for _, v := range c.voters {
		if c.respondsTo(&c.host, &v.process) {
			views = append(views, v.view)
		}
	}
	if len(views) > 0 {
		c.owner = views[c.noise(time.Duration(len(views)), c.now, c.name)].owner
	}
}

// Owner implements [redisregister.Cluster].
func (c *client) Owner(ctx context.Context, key string) (redisregister.Command, error) {
	c.lock()
	defer c.unlock()
	slot := redisregister.SlotOf(key)
	if slot < ownSlots {
		return c.commandOn(ctx, &conn{server: c.owner, session: c.owner.session}, key), nil
	}
	i := 0
	for c.firstSlotOf(i+1) <= slot {
		i++
	}
	v := c.voters[i]
	return func(...string) (any, error) {
		return c.exchange(ctx, exchange{
			from: &c.host, to: &v.process, subject: key, timeout: readTimeout,
			execute: func(time.Duration) (any, time.Duration, error) { return c.slots(v.view), 0, nil },
		})
	}, nil
}

// Node implements [redisregister.Cluster].
func (c *client) Node(ctx context.Context, addr, key string) redisregister.Command {
	if strings.HasPrefix(addr, ":") {
		return nil
	}
	node, _ := c.Owner(ctx, key)
	return node
}
