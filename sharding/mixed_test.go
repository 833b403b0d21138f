package sharding_test

import (
	"context"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

// legacyRules is the connection of an instance of v0.3.0, which does not mark its terms as those of
// a balancer with a plan. bench/shards runs the real release.
type legacyRules struct{ register.Register }

func (l legacyRules) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	if change.Leads {
		sharded := *change.Sharded
		sharded.PlannerTerm, change.Sharded = 0, &sharded
	}
	return l.Register.Swap(ctx, key, change)
}

// joinAsLegacy starts a member of the group's election that, like v0.3.0, sends no report.
func (c *cluster) joinAsLegacy(id string) (*leaderelection.Election, *instance) {
	config := leaderelection.NewConfig("ingest")
	config.InstanceID = id
	link := &instance{Store: register.New(legacyRules{c.database}), cluster: c}
	election, err := leaderelection.New(hooks.Attach(link, hooks.Hooks{Sharding: contract.Sharding{Shards: c.shards}}), config, quiet)
	must.Succeed(c, err)
	go func() { _ = election.Start(c.Context()) }()
	c.Cleanup(func() { _ = election.Stop() })
	return election, link
}

func TestMemberOfThePreviousReleaseBalancesWhileItIsThere(t *testing.T) {
	for _, id := range []string{"old", "i4"} { // i4 is rolled back under the same ID
		inCluster(t, 8, func(c *cluster) {
			c.grow(4)
			c.crash(c.running[3])
			old, link := c.joinAsLegacy(id)
			c.mustBeLedAfter(3 * ttl)
			if !old.IsLeader() {
				c.Fatalf("the balancer is %+v, want %s", c.read("ingest").Leader, id)
			}
			// That balancer may move any shard to any member, and no owner takes it back.
			for shard := range c.shards {
				_, err := c.operator(sharding.Key("ingest", shard)).StepDown(c.Context(), "i3")
				must.Succeed(c, err)
			}
			time.Sleep(time.Minute)
			if c.loads()["i3"] != 8 {
				c.Errorf("the loads are %v, want all shards on i3", c.loads())
			}
			link.cutOff()
			c.moves()
			c.mustBeEvenAfter(4 * ttl)
			c.mustHaveMoved(5)
		})
	}
}

func TestDeadMemberOfThePreviousReleaseIsRemoved(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(1)
		old, link := c.joinAsLegacy("old")
		time.Sleep(time.Millisecond)
		link.cutOff()
		must.Succeed(c, old.Stop())
		c.join()
		c.mustBeEvenAfter(3 * ttl)
	})
}
