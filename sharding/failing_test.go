package sharding_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

var errBadRow = errors.New("bad row")

func TestAShardThatFailsEndsNoOther(t *testing.T) {
	for name, fail := range map[string]func() error{"error": func() error { return errBadRow }, "panic": func() error { panic(errBadRow) }} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 7, func(c *cluster) {
				var failed, ended atomic.Int32
				c.work = func(ctx context.Context, _ string, shard int) error {
					if shard == 6 {
						return fail()
					}
					<-ctx.Done()
					ended.Add(1)
					return nil
				}
				for range 3 {
					c.join(leaderelection.WithObserver(leaderelection.ObserverFunc(func(event leaderelection.Event) {
						if event.Kind == leaderelection.TermEnded && event.Key == "ingest/6" && errors.Is(event.Err, errBadRow) {
							failed.Add(1)
						}
					})))
				}
				time.Sleep(time.Minute)
				ended.Store(0) // by the balancer
				time.Sleep(9 * time.Minute)
				if loads := c.loads(); loads["i1"] != 2 || loads["i2"] != 2 || loads["i3"] != 2 || ended.Load() != 0 {
					c.Errorf("they lead %v, and %d terms of other shards have ended", loads, ended.Load())
				}
				if tries := failed.Load(); tries < 8 || tries > 12 || c.read("ingest/6").Pause == nil {
					c.Errorf("%d terms have failed, and now: %+v", tries, c.read("ingest/6"))
				}
			})
		})
	}
}

// Such a shard is never paused, and has a leader most of the time.
func TestShardsThatFailAfterAWhileMoveNoOthers(t *testing.T) {
	for name, fail := range map[string]func(ctx context.Context) error{
		"error": func(ctx context.Context) error {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(5*time.Second + time.Microsecond): // never just as the instance stops
				return errBadRow
			}
		},
		"hang": func(ctx context.Context) error {
			leaderelection.Progress(ctx, 5*time.Second)
			<-ctx.Done()
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 9, func(c *cluster) {
				c.database = withHistory()
				var isMended atomic.Bool
				var ended atomic.Int32
				c.work = func(ctx context.Context, _ string, shard int) error {
					if shard < 2 && !isMended.Load() {
						return fail(ctx)
					}
					<-ctx.Done()
					ended.Add(1)
					return nil
				}
				for range 3 {
					c.join()
				}
				time.Sleep(time.Minute)
				ended.Store(0) // by the balancer
				if time.Sleep(3 * time.Minute); ended.Load() > 0 {
					c.Errorf("%d terms of other shards have ended", ended.Load())
				}
				c.leave(c.running[2])
				c.leave(c.running[1])
				time.Sleep(ttl)
				isMended.Store(true) // so both have last failed where all others are
				time.Sleep(ttl)
				c.join()
				c.mustBeEvenIn(6*ttl + soon)
			})
		})
	}
}

func TestAMemberWhoseShardsAllFailCountsAsLeadingNone(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.database = withHistory()
		var failures atomic.Int32
		c.work = func(ctx context.Context, _ string, _ int) error {
			if failures.Add(1) <= 4 {
				time.Sleep(5 * time.Second)
				return errBadRow
			}
			<-ctx.Done()
			return nil
		}
		c.join()
		time.Sleep(15 * time.Second)
		c.join()
		time.Sleep(15 * time.Second)
		if loads := c.loads(); loads["i1"] != 4 {
			c.Errorf("in their probation, they lead %v", loads)
		}
		c.mustBeEvenIn(time.Minute)
	})
}

func TestNoHistoryIsReadWhileAllIsEven(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		database := withHistory()
		c.database = database
		c.grow(2)
		before := database.reads.Load()
		if time.Sleep(soon); database.reads.Load() != before {
			c.Error("the history was read")
		}
	})
}

// On PostgreSQL and MySQL, an instance is no candidate for a shard while its work of an earlier term hangs.
func TestOtherShardsGoToAMemberThatIsNoCandidateForSome(t *testing.T) {
	inCluster(t, 16, func(c *cluster) {
		c.grow(1)
		youngest := c.read("ingest/9").Term
		c.running[0].orders.Store(new(func(order contract.Order) error {
			if order.Kind == contract.OrderStepDown && order.Term >= youngest {
				return contract.ErrNotCandidate
			}
			return nil
		}))
		c.join()
		c.mustBeEvenIn(soon)
	})
}

func TestShardsGoToAMemberOnceItIsACandidate(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		c.grow(1)
		first := c.running[0]
		first.orders.Store(new(func(order contract.Order) error {
			if order.Kind == contract.OrderStepDown {
				return contract.ErrNotCandidate
			}
			return nil
		}))
		c.join()
		time.Sleep(time.Minute)
		first.orders.Store(nil)
		c.mustBeEvenIn(soon)
	})
}

func TestWorkMayReturnOrPanicAsItEnds(t *testing.T) {
	inCluster(t, 2, func(c *cluster) {
		var hasReturned atomic.Bool
		c.work = func(ctx context.Context, _ string, _ int) error {
			if hasReturned.Swap(true) {
				if <-ctx.Done(); errors.Is(context.Cause(ctx), leaderelection.ErrResigned) {
					panic(errBadRow)
				}
			}
			return nil
		}
		c.join(leaderelection.WithObserver(leaderelection.ObserverFunc(func(event leaderelection.Event) {
			if errors.Is(event.Err, &leaderelection.TermError{Reason: contract.ReasonFailed}) {
				c.Error("a term has failed:", event.Err)
			}
		})))
		c.mustBeEvenIn(soon)
		c.grow(1)
	})
}

func TestAnInstanceWhereAllWorkFailsGetsShardsRarely(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		var isMended atomic.Bool
		c.work = func(ctx context.Context, id string, _ int) error {
			if id == "i2" && !isMended.Load() {
				time.Sleep(5 * time.Second)
				return errBadRow
			}
			<-ctx.Done()
			return nil
		}
		c.grow(1)
		c.join()
		time.Sleep(15 * time.Minute)
		if moves := c.moves(); moves > 45 {
			c.Errorf("%d moves", moves)
		}
		isMended.Store(true)
		c.mustBeEvenIn(64*ttl + 2*soon)
	})
}

// historian is a database that keeps the history, which memstore doesn't.
type historian struct {
	*memstore.Register
	reads  atomic.Int32
	mu     sync.Mutex
	events map[string][]register.Event // the oldest first
}

func withHistory() *historian {
	return &historian{Register: memstore.NewRegister(), events: map[string][]register.Event{}}
}

func (h *historian) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	entry, swapped, err := h.Register.Swap(ctx, key, change)
	for _, event := range change.Events {
		if event.At = entry.Now; swapped {
			h.events[key] = append(h.events[key], event)
		}
	}
	return entry, swapped, err
}

func (h *historian) Books(_ context.Context, key string, most int) ([]contract.Presence, []register.Event, error) {
	h.reads.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	events := slices.Clone(h.events[key][max(0, len(h.events[key])-most):])
	slices.Reverse(events)
	return nil, events, nil
}
