package sharding_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/wakeup"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

// deaf is a database without wake-ups.
type deaf struct{ register.Register }

// A join moves what the newcomer gets, a stop what the other had, and nothing moves otherwise.
func TestShardsAreSpreadByTheFewestMoves(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			dice := rand.New(rand.NewPCG(seed, 0))
			inCluster(t, []int{1, 5, 16}[seed%3], func(c *cluster) {
				soon := soon
				if seed >= 3 {
					c.database, soon = deaf{c.database}, soon+3*retry
				}
				c.grow(1)
				for range 25 {
					c.moves()
					one := c.running[dice.IntN(len(c.running))]
					want := c.loads()[one.id]
					switch n := len(c.running); {
					case n == 1 || n < 7 && dice.IntN(2) == 0:
						c.join()
						want = c.shards / (n + 1)
					case dice.IntN(3) > 0:
						c.leave(one)
					default:
						c.crash(one)
						c.mustBeEvenIn(ttl + 2*soon)
						continue
					}
					if c.mustBeEvenIn(soon); c.moves() != want {
						c.Fatalf("not %d moves, for %v", want, c.loads())
					}
				}
			})
		})
	}
}

func TestARolloutMovesEachShardTwiceAtMost(t *testing.T) {
	for name, step := range map[string]func(c *cluster){
		"the new one first":       func(c *cluster) { c.grow(1); c.leave(c.running[0]); c.mustBeEvenIn(soon) },
		"the old one first":       func(c *cluster) { c.leave(c.running[0]); time.Sleep(time.Second); c.grow(1) },
		"as the roll is called":   func(c *cluster) { c.join(); time.Sleep(retry * 3 / 4); c.leave(c.running[0]); time.Sleep(time.Second) },
		"as soon as the new runs": func(c *cluster) { c.join(); time.Sleep(retry / 10); c.leave(c.running[0]) },
	} {
		for _, instances := range []int{3, 8} {
			t.Run(fmt.Sprint(name, ", of ", instances), func(t *testing.T) {
				t.Parallel()
				inCluster(t, 32, func(c *cluster) {
					c.grow(instances)
					c.moves()
					for range instances {
						step(c)
					}
					c.mustBeEvenIn(soon)
					if moves := c.moves(); moves > 2*c.shards {
						c.Errorf("%d moves", moves)
					}
				})
			})
		}
	}
}

func TestPrioritiesDoNotCount(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(1)
		c.moves()
		c.join(leaderelection.WithPriority(1), leaderelection.WithPreemption())
		if c.mustBeEvenIn(time.Minute); c.moves() != 2 {
			c.Error("more than two shards have moved")
		}
	})
}

func TestTheBalancerMovesNothingUnlessItCouldReadAll(t *testing.T) {
	inCluster(t, 130, func(c *cluster) {
		c.grow(1)
		first := c.running[0]
		first.reads.Store(new(func(key string) error {
			if key == "ingest/129" {
				return errCutOff
			}
			return nil
		}))
		c.join()
		if time.Sleep(time.Minute); c.loads()["i1"] != 130 {
			c.Error(c.loads())
		}
		first.reads.Store(nil)
		c.mustBeEvenIn(soon)
	})
}

func TestTheBalancerGivesUpARoundAtTheFirstError(t *testing.T) {
	for refused, most := range map[contract.OrderKind]int32{contract.OrderRollCall: 0, contract.OrderStepDown: 8} {
		inCluster(t, 32, func(c *cluster) {
			c.grow(1)
			var orders atomic.Int32
			c.running[0].orders.Store(new(func(order contract.Order) error {
				if orders.Add(1); order.Kind == refused {
					return errCutOff
				}
				return nil
			}))
			if time.Sleep(soon); orders.Load() > 0 {
				c.Error("it gives orders though all is even")
			}
			c.join()
			if time.Sleep(soon); c.running[0].steers.Load() > most {
				c.Errorf("%d step-downs, while each %v fails", c.running[0].steers.Load(), refused)
			}
		})
	}
}

// The shards of the one are about to go to the other.
func TestTheBalancerWaitsForAnInstanceThatStops(t *testing.T) {
	inCluster(t, 6, func(c *cluster) {
		c.work = func(ctx context.Context, _ string, _ int) error {
			if <-ctx.Done(); errors.Is(context.Cause(ctx), leaderelection.ErrStopped) {
				time.Sleep(2 * ttl)
			}
			return nil
		}
		c.grow(2)
		time.Sleep(time.Minute)
		c.moves()
		last := c.running[1]
		last.stop()
		c.join()
		c.leave(last)
		if c.mustBeEvenIn(soon); c.moves() != 3 || c.running[0].steers.Load() > 3 {
			c.Error("more than its three shards have moved")
		}
	})
}

// slow is a database that takes its time, once that is set.
type slow struct {
	register.Register
	takes atomic.Int64
}

func (s *slow) Load(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	if err := wakeup.Sleep(ctx, machine.Real{}, time.Duration(s.takes.Load())); err != nil {
		return register.Entry{}, err
	}
	return s.Register.Load(ctx, key, by)
}

func (s *slow) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	if err := wakeup.Sleep(ctx, machine.Real{}, 3*time.Duration(s.takes.Load())); err != nil {
		return register.Entry{}, false, err
	}
	return s.Register.Swap(ctx, key, change)
}

func TestNamingHeirsLeavesASlowStoreTheTimeToRelease(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		database := &slow{Register: c.database}
		c.database = database
		c.grow(2)
		database.takes.Store(int64(450 * time.Millisecond))
		c.leave(c.running[1])
		database.takes.Store(0)
		c.mustBeEvenIn(retry)
	})
}

func TestAMemberThatHasDiedGetsNoShard(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.database = deaf{c.database} // so that the store doesn't know
		c.grow(1)
		c.crash(c.join())
		time.Sleep(time.Minute)
		if roll := c.read("ingest").Sharded; c.running[0].steers.Load() > 0 || len(roll.Members)+len(roll.Called) > 0 {
			c.Errorf("%d step-downs were asked for, and the roll is %+v", c.running[0].steers.Load(), roll)
		}
	})
}

func TestABalancerThatHangsIsSucceeded(t *testing.T) {
	inCluster(t, 6, func(c *cluster) {
		c.grow(2)
		hang := make(chan error)
		defer close(hang)
		c.running[0].reads.Store(new(func(string) error { return <-hang }))
		c.moves()
		c.join()
		if c.mustBeEvenIn(5 * time.Minute); c.moves() != 2 {
			c.Error("more than two shards have moved")
		}
	})
}

func TestAPausedShardStaysWhereItIs(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(1)
		for shard := 1; shard < 4; shard++ {
			_, err := c.operator(sharding.Key("ingest", shard)).Pause(c.Context(), time.Hour, true)
			must.Succeed(c, err)
		}
		c.join()
		if time.Sleep(soon); c.loads()["i2"] != 1 {
			c.Error(c.loads())
		}
	})
}

func TestBidsTakeTurns(t *testing.T) {
	inCluster(t, 100, func(c *cluster) {
		var open atomic.Int32
		c.bids = func() {
			if open.Add(1) > 17 { // one is for the whole
				c.Error("too many bids are under way")
			}
			time.Sleep(time.Second / 2)
			open.Add(-1)
		}
		c.join()
		c.mustBeEvenIn(soon)
	})
}

func TestBadArgumentsAreRefused(t *testing.T) {
	work, config := func(context.Context, int) error { return nil }, *leaderelection.NewConfig("ingest")
	for want, err := range map[string]error{
		"needs a Store":    sharding.Lead(t.Context(), nil, config, 1, work),
		"work to do":       sharding.Lead(t.Context(), memstore.New(), config, 1, nil),
		"0 shards":         sharding.Lead(t.Context(), memstore.New(), config, 0, work),
		"10001 shards":     sharding.Lead(t.Context(), memstore.New(), config, sharding.MostShards+1, work),
		"LockTTL":          sharding.Lead(t.Context(), memstore.New(), leaderelection.Config{LockTTL: 1}, 1, work),
		"WithDrainTimeout": sharding.Lead(t.Context(), memstore.New(), config, 1, work, leaderelection.WithDrainTimeout(0)),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// mustBeRefused expects an instance to have ended, for that reason.
func (c *cluster) mustBeRefused(i *instance, says string) {
	c.Helper()
	select {
	case <-i.done:
	case <-time.After(2 * retry):
		c.Fatalf("%s still takes part", i.id)
	}
	if c.forget(i); !errors.Is(i.err, sharding.ErrOtherShards) || !strings.Contains(i.err.Error(), says) {
		c.Errorf("%s: %v, want %q", i.id, i.err, says)
	}
}

// leadWhole leads an election by Election.Lead until stop is called, which returns the error of that.
func (c *cluster) leadWhole(name string) (stop func() error) {
	election, err := leaderelection.New(register.New(c.database), leaderelection.NewConfig(name), quiet)
	must.Succeed(c, err)
	ended := make(chan error, 1)
	go func() { ended <- election.Start(c.Context()) }()
	time.Sleep(time.Second)
	return func() error { _ = election.Stop(); return <-ended }
}

func TestAnotherNumberOfShardsIsRefused(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		stop := c.leadWhole("ingest")
		c.mustBeRefused(c.join(), "has an unsharded leader")
		must.Succeed(c, stop())

		c.grow(1)
		c.shards = 8
		c.mustBeRefused(c.join(), "has 4 shards, but this instance is configured for 8")
		c.leave(c.running[0])
		c.mustBeRefused(c.join(), "leader forget") // also when nobody leads
		for name, says := range map[string]string{"ingest": "is not configured for shards", "ingest/0": `is a shard of "ingest"`} {
			if err := c.leadWhole(name)(); !errors.Is(err, sharding.ErrOtherShards) || !strings.Contains(err.Error(), says) {
				c.Errorf("%v, want %q", err, says)
			}
		}
		if c.moves() != 4 {
			c.Error("one that was refused has worked")
		}

		_, err := c.operator("ingest").Forget(c.Context(), false)
		must.Succeed(c, err)
		c.grow(2)
		if shard := c.read("ingest/0").Sharded; shard.Sharding != (contract.Sharding{Of: "ingest", Shards: 8}) {
			c.Errorf("%+v", shard)
		}
	})
}
