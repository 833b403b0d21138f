package sharding_test

import (
	"fmt"
	"strings"
	"testing"
)

// joinLarge starts an instance whose ID is so long in JSON that a group has room for only twelve.
func (c *cluster) joinLarge() *instance {
	c.started++
	return c.joinAs(fmt.Sprint(c.started, strings.Repeat("&", 1000)))
}

func inFullGroup(t *testing.T, test func(c *cluster)) {
	inCluster(t, 12, func(c *cluster) {
		for range 12 {
			c.joinLarge()
		}
		c.mustBeEvenAfter(soon)
		test(c)
	})
}

func TestNewcomerWaitsForRoomInAFullGroup(t *testing.T) {
	inFullGroup(t, func(c *cluster) {
		c.moves()
		newcomer := c.joinLarge()
		c.mustBeLedAfter(6 * ttl)
		c.mustHaveMoved(0)
		for _, i := range c.running {
			if got := i.takeLogsWith("the group is full"); len(got) > 1 || (len(got) == 1) != (i == newcomer) {
				c.Errorf("instance %.2s logged %q, want one warning from the newcomer only", i.id, got)
			}
		}
		c.leave(c.running[1])
		c.mustBeEvenAfter(2 * soon)
	})
}

func TestNewcomersReplaceAFullGroupThatHasCrashed(t *testing.T) {
	inFullGroup(t, func(c *cluster) {
		for _, i := range c.running {
			c.crash(i)
			c.joinLarge()
		}
		c.mustBeEvenAfter(4*ttl + probation)
	})
}
