package sharding_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/hooks"
)

// boundAfter is the time after a join, a stop or a crash from which the load bound holds.
const boundAfter = 6 * ttl

func TestRollbackAfterCrashesStaysEven(t *testing.T) {
	inCluster(t, 24, func(c *cluster) {
		for range 6 {
			c.grow(1)
		}
		for range 2 {
			c.crash(c.running[0])
			c.join()
			c.mustBeEvenAfter(probation + soon)
		}
		for _, old := range c.running {
			c.join()
			c.mustPeakAt(4, soon)
			c.leave(old)
			c.mustBeEvenAfter(soon)
		}
	})
}

func TestShardsStayWithTheirOwnersIfWorkReturnsNil(t *testing.T) {
	inCluster(t, 17, func(c *cluster) {
		c.work = func(ctx context.Context, _ string, _ int) error { return runFor(ctx, 30*time.Second, nil) }
		c.grow(5)
		before := c.spread()
		c.moves()
		c.mustPeakAt(4, 2*time.Minute)
		c.mustHaveMoved(4 * c.shards)
		c.mustBeSpreadAs(before)
	})
}

// With 31 shards, the instances that own 3 are the standbys of nearly all shards of the one with 4.
// With 29, the one that owns 2 is a standby for every other instance.
func TestLoadIsBoundedWhileWorkFailsEverywhere(t *testing.T) {
	for shards, limit := range map[int]int{9: 2, 29: 6, 31: 8} {
		inCluster(t, shards, func(c *cluster) {
			c.work = func(ctx context.Context, _ string, _ int) error { return runFor(ctx, 30*time.Second, errBadRow) }
			c.grow(10)
			c.moves()
			c.mustPeakAt(limit, 100*time.Second)
			if c.moves() != 3*shards {
				c.Errorf("the loads are %v, want every shard to have been restarted three times", c.loads())
			}
		})
	}
}

func TestOverloadedInstanceGivesShardsBackToFailingOwners(t *testing.T) {
	inCluster(t, 24, func(c *cluster) {
		c.work = func(ctx context.Context, id string, _ int) error {
			if id != "i1" {
				return errBadRow
			}
			<-ctx.Done()
			return nil
		}
		c.grow(1)
		c.join()
		c.join()
		time.Sleep(4 * time.Minute) // the backoffs now outlast the test
		for range 5 {
			c.join()
		}
		time.Sleep(2 * ttl)
		c.mustPeakAt(6, 2*ttl)
		if c.loads()["i1"] != 6 {
			c.Errorf("the loads are %v, want twice its share on i1", c.loads())
		}
	})
}

func TestRollingUpdateMayChangeTheDurations(t *testing.T) {
	inCluster(t, 12, func(c *cluster) {
		c.grow(3)
		for _, c.slowdown = range []time.Duration{6, 1} {
			for _, old := range c.running {
				c.join()
				c.mustBeEvenAfter(6 * soon)
				c.moves()
				c.mustBeEvenAfter(time.Minute)
				c.mustHaveMoved(0)
				c.leave(old)
			}
		}
	})
}

func TestInstancesWithTheSameIDGetTheirSharesAndWarn(t *testing.T) {
	for _, others := range []int{0, 2} {
		inCluster(t, 20, func(c *cluster) {
			for range others {
				c.join()
			}
			twins := []*instance{c.joinAs("twin"), c.joinAs("twin"), c.joinAs("twin")}
			time.Sleep(boundAfter)
			warned := 0
			for _, twin := range twins {
				warned += len(twin.takeLogsWith("WARN another instance has the same InstanceID"))
				if got, want := twin.load, c.shards/len(c.running); got != want && got != want+1 {
					c.Errorf("a twin leads %d shards, want its share of %d", got, want)
				}
			}
			members := c.read("ingest").Sharded.Plan.Members
			renamed := slices.DeleteFunc(slices.Clone(members), func(id string) bool { return !strings.HasPrefix(id, "twin"+hooks.DuplicateMark) })
			if len(members) != len(c.running) || len(renamed) < 2 || warned != len(renamed) {
				c.Errorf("the members are %q after %d warnings, want one for each instance, and a warning for each new ID", members, warned)
			}
		})
	}
}

func TestRestartsAndOutagesAreNotTakenForADuplicateID(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(2)
		for name, disturb := range map[string]func(){
			"restart":   func() { c.crash(c.running[1]); c.joinAs("i2") },
			"removal":   func() { c.running[1].cutOff(); time.Sleep(2 * ttl); c.running[1].reconnect() },
			"data loss": func() { c.erase("ingest") },
		} {
			for range 6 {
				disturb()
				c.mustBeEvenAfter(probation + 2*ttl)
			}
			if got := c.read("ingest").Sharded.Plan.Members; !slices.Equal(got, []string{"i1", "i2"}) {
				c.Fatalf("after each %s, the members are %q, want i1 and i2", name, got)
			}
		}
	})
}

func TestBalancerLogsEachPlan(t *testing.T) {
	inCluster(t, 12, func(c *cluster) {
		c.grow(2)
		c.grow(1)
		c.leave(c.running[1])
		c.mustBeEvenAfter(time.Minute)
		const line = "INFO changed the plan of the shards; reason="
		want := []string{line + "i1 joined, i2 joined; moves=12", line + "i3 joined; moves=4", line + "i2 left; moves=4"}
		if got := c.running[0].takeLogsWith("plan"); !slices.Equal(got, want) {
			c.Errorf("the log is %q, want %q", got, want)
		}
	})
}
