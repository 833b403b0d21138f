package sharding_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	ttl       = leaderelection.DefaultLockTTL
	retry     = leaderelection.DefaultRetryInterval
	backoff   = contract.Probation * ttl // for this long, an owner leaves a shard to others after a failure
	probation = 3 * ttl                  // a newcomer waits this much longer after an early crash
	soon      = 4 * retry                // the spread is even this long after a join or a stop
)

var quiet = leaderelection.WithLogger(slog.New(slog.DiscardHandler))

// cluster is a group of instances in fake time. It fails the test if two ever work on one shard.
type cluster struct {
	*testing.T
	database register.Register
	shards   int
	work     func(ctx context.Context, id string, shard int) error // nil waits for the cancellation
	slowdown time.Duration                                         // multiplies the durations of instances that join; 0 means 1
	seed     uint64                                                // determines the jitter of all elections
	running  []*instance
	started  int
	requests atomic.Int64

	mu      sync.Mutex
	workers map[int]*instance
	terms   map[string]int // started by each instance since the last call of moves
	peak    int            // the most shards that one instance has worked on
}

// instance is one process. It is also that process's connection to the store.
type instance struct {
	contract.Store
	cluster *cluster
	id      string
	stop    func()
	done    chan struct{}
	err     error
	load    int  // guarded by cluster.mu
	dead    bool // likewise

	// fault is called before each store call with the method's name and the election. Its error
	// becomes the result of the call.
	fault atomic.Pointer[func(method, key string) error]

	logMu sync.Mutex
	logs  []string
}

func inCluster(t *testing.T, shards int, test func(c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		test(&cluster{T: t, database: memstore.NewRegister(), shards: shards, workers: map[int]*instance{}, terms: map[string]int{}})
	})
}

func (c *cluster) join(options ...leaderelection.Option) *instance {
	c.started++
	return c.joinAs(fmt.Sprint("i", c.started), options...)
}

func (c *cluster) joinAs(id string, options ...leaderelection.Option) *instance {
	ctx, stop := context.WithCancel(c.Context())
	i := &instance{Store: register.New(c.database), cluster: c, id: id, stop: stop, done: make(chan struct{})}
	config, shards, work := *leaderelection.NewConfig("ingest"), c.shards, c.work
	config.InstanceID = id
	for _, d := range []*time.Duration{&config.LockTTL, &config.HeartbeatInterval, &config.RetryInterval} {
		*d *= max(1, c.slowdown)
	}
	options = append([]leaderelection.Option{leaderelection.WithLogger(slog.New(logRecorder{i}))}, options...)
	go func() {
		defer close(i.done)
		i.err = sharding.Lead(ctx, i, config, shards, func(ctx context.Context, shard int) error {
			c.workStarts(i, shard)
			defer c.workEnds(i, shard)
			if work != nil {
				return work(ctx, id, shard)
			}
			<-ctx.Done()
			time.Sleep(20 * time.Millisecond)
			return nil
		}, options...)
	}()
	c.Cleanup(func() { stop(); <-i.done })
	c.running = append(c.running, i)
	synctest.Wait()
	return i
}

// grow adds instances, and returns when the spread is even.
func (c *cluster) grow(by int) {
	c.Helper()
	for range by {
		c.join()
	}
	c.mustBeEvenAfter(soon)
}

// probationOf returns how much longer than usual a newcomer waits for its share.
func (c *cluster) probationOf(i *instance) time.Duration {
	if len(i.takeLogsWith("crashed soon after its start")) > 0 {
		return probation
	}
	return 0
}

func (c *cluster) leave(i *instance) {
	c.Helper()
	i.stop()
	<-i.done
	if i.err != nil {
		c.Errorf("Lead on %s returned %v, want nil", i.id, i.err)
	}
	c.remove(i)
}

func (c *cluster) crash(i *instance) {
	i.cutOff()
	i.stop()
	c.remove(i)
	c.mu.Lock()
	defer c.mu.Unlock()
	i.dead = true
	maps.DeleteFunc(c.workers, func(_ int, worker *instance) bool { return worker == i })
}

func (c *cluster) remove(i *instance) {
	c.running = slices.DeleteFunc(slices.Clone(c.running), func(other *instance) bool { return other == i })
}

func (c *cluster) workStarts(i *instance, shard int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i.dead {
		return
	}
	if other := c.workers[shard]; other != nil {
		c.Errorf("%s and %s both work on shard %d", i.id, other.id, shard)
	}
	c.workers[shard] = i
	c.terms[i.id]++
	i.load++
	c.peak = max(c.peak, i.load)
}

func (c *cluster) workEnds(i *instance, shard int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i.load--
	if c.workers[shard] == i {
		delete(c.workers, shard)
	}
}

// spread returns the instance that works on each shard.
func (c *cluster) spread() map[int]*instance {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.workers)
}

// loads returns how many shards each running instance works on.
func (c *cluster) loads() map[string]int {
	loads := map[string]int{}
	for _, i := range c.running {
		loads[i.id] = 0
	}
	for _, i := range c.spread() {
		loads[i.id]++
	}
	return loads
}

// moves returns how many terms have started since the last call.
func (c *cluster) moves() (moves int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.terms {
		moves += n
	}
	clear(c.terms)
	return moves
}

func (c *cluster) mustHaveMoved(want int) {
	c.Helper()
	if got := c.moves(); got != want {
		c.Fatalf("%d terms started, want %d; the loads are %v", got, want, c.loads())
	}
}

func (c *cluster) mustBeLedAfter(d time.Duration) {
	c.Helper()
	time.Sleep(d)
	if len(c.spread()) != c.shards {
		c.Fatalf("after %v the loads are %v, want all %d shards led", d, c.loads(), c.shards)
	}
}

func (c *cluster) mustBeEvenAfter(d time.Duration) {
	c.Helper()
	c.mustBeLedAfter(d)
	if loads := slices.Collect(maps.Values(c.loads())); slices.Max(loads)-slices.Min(loads) > 1 || len(loads) != len(c.running) {
		c.Fatalf("after %v the loads are %v, want an even spread", d, c.loads())
	}
}

// mustPeakAt lets d pass, and expects no instance to work on more than limit shards meanwhile.
func (c *cluster) mustPeakAt(limit int, d time.Duration) {
	c.Helper()
	now := slices.Max(slices.Collect(maps.Values(c.loads())))
	c.mu.Lock()
	c.peak = now
	c.mu.Unlock()
	time.Sleep(d)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.peak > limit {
		c.Fatalf("an instance led %d of %d shards, want at most %d", c.peak, c.shards, limit)
	}
}

func (c *cluster) read(key string) contract.State {
	c.Helper()
	state, err := register.New(c.database).Read(c.Context(), contract.Candidate{Key: key})
	must.Succeed(c, err)
	return state
}

func (c *cluster) operator(key string) leaderelection.Operator {
	return leaderelection.Operator{Store: register.New(c.database), Key: key, Name: "alice"}
}

func (c *cluster) pause(key string, keepLeader bool) {
	c.Helper()
	_, err := c.operator(key).Pause(c.Context(), leaderelection.UntilResume, keepLeader)
	must.Succeed(c, err)
}

var errCutOff = errors.New("no route to the store")

func (i *instance) cutOff()    { i.fault.Store(new(func(_, _ string) error { return errCutOff })) }
func (i *instance) reconnect() { i.fault.Store(nil) }

func through[T any](i *instance, method, key string, call func() (T, error)) (result T, err error) {
	i.cluster.requests.Add(1)
	if fault := i.fault.Load(); fault != nil {
		if err := (*fault)(method, key); err != nil {
			return result, err
		}
	}
	return call()
}

func (i *instance) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	return through(i, "Acquire", bid.Key, func() (contract.State, error) { return i.Store.Acquire(ctx, bid) })
}

func (i *instance) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	return through(i, "Renew", lease.Key, func() (contract.State, error) { return i.Store.Renew(ctx, lease) })
}

func (i *instance) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	_, err := through(i, "Release", lease.Key, func() (bool, error) { return true, i.Store.Release(ctx, lease, end) })
	return err
}

func (i *instance) Read(ctx context.Context, candidate contract.Candidate) (contract.State, error) {
	return through(i, "Read", candidate.Key, func() (contract.State, error) { return i.Store.Read(ctx, candidate) })
}

func (i *instance) Administer(ctx context.Context, key string, request contract.AdminRequest) (contract.State, error) {
	return through(i, "Administer", key, func() (contract.State, error) { return i.Store.Administer(ctx, key, request) })
}

// logRecorder is a log handler that records an instance's messages with their levels.
type logRecorder struct{ *instance }

func (logRecorder) Enabled(context.Context, slog.Level) bool { return true }
func (l logRecorder) WithAttrs([]slog.Attr) slog.Handler     { return l }
func (l logRecorder) WithGroup(string) slog.Handler          { return l }
func (l logRecorder) Handle(_ context.Context, r slog.Record) error {
	l.logMu.Lock()
	defer l.logMu.Unlock()
	line := r.Level.String() + " " + r.Message
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "reason" || a.Key == "warning" || a.Key == "moves" || a.Key == "tenant" {
			line += "; " + a.String()
		}
		return true
	})
	l.logs = append(l.logs, line)
	return nil
}

// takeLogsWith is like takeLogs, but returns only the messages that contain text.
func (i *instance) takeLogsWith(text string) []string {
	return slices.DeleteFunc(i.takeLogs(), func(line string) bool { return !strings.Contains(line, text) })
}

// takeLogs returns the messages logged since the last call.
func (i *instance) takeLogs() (logs []string) {
	synctest.Wait()
	i.logMu.Lock()
	defer i.logMu.Unlock()
	logs, i.logs = i.logs, nil
	return logs
}
