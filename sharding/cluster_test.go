package sharding_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	ttl   = leaderelection.DefaultLockTTL
	retry = leaderelection.DefaultRetryInterval
	soon  = 4 * retry // all is even after a join or a stop
)

var quiet = leaderelection.WithLogger(slog.New(slog.DiscardHandler))

// cluster is instances in fake time. It fails the test if ever two work on one shard.
type cluster struct {
	*testing.T
	database register.Register
	shards   int
	work     func(ctx context.Context, id string, shard int) error // nil waits for ctx
	bids     func()                                                // is called before each, unless it is nil

	mu      sync.Mutex
	running []*instance
	started int
	workers map[int]string
	terms   int // that have begun
}

// instance is one process, and its way to the store.
type instance struct {
	contract.Store
	bids func()
	id   string
	stop func()
	done chan struct{}
	err  error

	isCutOff atomic.Bool
	reads    atomic.Pointer[func(key string) error]     // is called before each Read
	orders   atomic.Pointer[func(contract.Order) error] // likewise, each Steer
	steers   atomic.Int32                               // step-downs that it has asked for
}

func inCluster(t *testing.T, shards int, test func(c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		test(&cluster{T: t, database: memstore.NewRegister(), shards: shards, workers: map[int]string{}})
	})
}

func (c *cluster) join(options ...leaderelection.Option) *instance {
	c.started++
	ctx, stop := context.WithCancel(c.Context())
	i := &instance{Store: register.New(c.database), bids: c.bids, id: fmt.Sprint("i", c.started), stop: stop, done: make(chan struct{})}
	config, shards := *leaderelection.NewConfig("ingest"), c.shards
	config.InstanceID = i.id
	go func() {
		defer close(i.done)
		i.err = sharding.Lead(ctx, i, config, shards, func(ctx context.Context, shard int) error {
			c.begins(i.id, shard)
			defer c.ends(shard)
			if c.work != nil {
				return c.work(ctx, i.id, shard)
			}
			<-ctx.Done()
			time.Sleep(20 * time.Millisecond)
			return nil
		}, append(options, quiet)...)
	}()
	c.Cleanup(func() { stop(); <-i.done })
	c.running = append(c.running, i)
	synctest.Wait()
	return i
}

// grow has so many join, and returns when all is even.
func (c *cluster) grow(by int) {
	c.Helper()
	for range by {
		c.join()
	}
	c.mustBeEvenIn(soon)
}

func (c *cluster) leave(i *instance) {
	c.Helper()
	i.stop()
	if <-i.done; i.err != nil {
		c.Errorf("%s: %v", i.id, i.err)
	}
	c.forget(i)
}

func (c *cluster) crash(i *instance) {
	i.isCutOff.Store(true)
	i.stop()
	c.forget(i)
}

func (c *cluster) forget(i *instance) {
	c.running = slices.DeleteFunc(c.running, func(other *instance) bool { return other == i })
}

func (c *cluster) begins(id string, shard int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.workers[shard]; other != "" {
		c.Errorf("%s and %s work on shard %d", id, other, shard)
	}
	c.workers[shard] = id
	c.terms++
}

func (c *cluster) ends(shard int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.workers, shard)
}

// loads are how many shards each works on.
func (c *cluster) loads() map[string]int {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	loads := map[string]int{}
	for _, i := range c.running {
		loads[i.id] = 0
	}
	for _, id := range c.workers {
		loads[id]++
	}
	return loads
}

// moves returns how many terms have begun since it was last asked.
func (c *cluster) moves() (moves int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	moves, c.terms = c.terms, 0
	return moves
}

func (c *cluster) mustBeEvenIn(d time.Duration) {
	c.Helper()
	time.Sleep(d)
	loads, all := slices.Collect(maps.Values(c.loads())), 0
	for _, load := range loads {
		all += load
	}
	if slices.Max(loads)-slices.Min(loads) > 1 || all != c.shards || len(loads) != len(c.running) {
		c.Fatalf("after %v, they lead %v", d, c.loads())
	}
}

func (c *cluster) read(key string) contract.State {
	c.Helper()
	state, err := register.New(c.database).Read(c.Context(), contract.Candidate{Key: key})
	if err != nil {
		c.Fatal(err)
	}
	return state
}

func (c *cluster) operator(key string) leaderelection.Operator {
	return leaderelection.Operator{Store: register.New(c.database), Key: key, Name: "alice"}
}

var errCutOff = errors.New("cut off")

func (i *instance) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	if i.isCutOff.Load() {
		return contract.State{}, errCutOff
	}
	if i.bids != nil {
		i.bids()
	}
	return i.Store.Acquire(ctx, bid)
}

func (i *instance) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	if i.isCutOff.Load() {
		return contract.State{}, errCutOff
	}
	return i.Store.Renew(ctx, lease)
}

func (i *instance) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	if i.isCutOff.Load() {
		return errCutOff
	}
	return i.Store.Release(ctx, lease, end)
}

func (i *instance) Read(ctx context.Context, candidate contract.Candidate) (contract.State, error) {
	if before := i.reads.Load(); before != nil {
		if err := (*before)(candidate.Key); err != nil {
			return contract.State{}, err
		}
	}
	return i.Store.Read(ctx, candidate)
}

func (i *instance) Steer(ctx context.Context, key string, order contract.Order) (contract.State, error) {
	if i.isCutOff.Load() {
		return contract.State{}, errCutOff
	}
	if order.Kind == contract.OrderStepDown {
		i.steers.Add(1)
	}
	if before := i.orders.Load(); before != nil {
		if err := (*before)(order); err != nil {
			return contract.State{}, err
		}
	}
	return i.Store.Steer(ctx, key, order)
}
