//go:build linux || darwin

package nemesis

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
	"example.com/leaderelection/sharding"
)

var (
	shards = flag.Int("shards", 32, "number of shards")
	steps  = flag.Int("steps", 10, "number of random joins, stops and kills")
)

// TestShardsInstance is the child process of the tests below. It prints when the work of each term
// started and ended. After a lost lease it prints the start time for both, because only that moment
// is guaranteed to be exclusive.
func TestShardsInstance(t *testing.T) {
	address, lease, ok := strings.Cut(os.Getenv("SHARDS_AT"), " ")
	if !ok {
		t.Skip("runs only as a child process of other tests")
	}
	config := *leaderelection.NewConfig("ingest")
	config.LockTTL, _ = time.ParseDuration(lease)
	config.HeartbeatInterval, config.RetryInterval = config.LockTTL*3/10, config.LockTTL/5
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM)
	defer stop()
	client := redis.NewClient(&redis.Options{Addr: address, ContextTimeoutEnabled: true})
	defer func() { _ = client.Close() }()
	must.Succeed(t, sharding.Lead(ctx, redisstore.New(client), config, *shards, func(ctx context.Context, shard int) error {
		term, _ := leaderelection.TermFromContext(ctx)
		now := checker.Now()
		if ctx.Err() == nil {
			fmt.Println("begins", shard, term, int64(now))
			<-ctx.Done()
			if cause := context.Cause(ctx); errors.Is(cause, leaderelection.ErrStopped) || errors.Is(cause, leaderelection.ErrResigned) {
				const finishing = 20 * time.Millisecond // the lease is held during this time
				now = checker.Now() + finishing
				time.Sleep(finishing)
			}
			fmt.Println("ends", shard, term, int64(now))
		}
		return nil
	}, leaderelection.WithLogger(slog.New(slog.DiscardHandler))))
}

// work is the work of one term of a shard.
type work struct {
	by           *worker
	term         int64
	began, ended time.Duration // ended is 0 while the work is running
}

type worker struct{ *child.Process }

// fleet is a group of processes that share the shards, with everything that they have printed.
type fleet struct {
	*testing.T
	server  *redistest.Server
	ttl     time.Duration
	running []*worker

	mu    sync.Mutex
	works map[int][]*work // by shard
}

func newFleet(t *testing.T, ttl time.Duration) *fleet {
	server := redistest.Start(t)
	server.AwaitUptime(ttl + time.Second)
	f := &fleet{T: t, server: server, ttl: ttl, works: map[int][]*work{}}
	t.Cleanup(f.verify)
	return f
}

func (f *fleet) join() {
	command := exec.Command(os.Args[0], "-test.run=^TestShardsInstance$", "-test.timeout=0", "-shards="+strconv.Itoa(*shards))
	command.Env = append(os.Environ(), fmt.Sprint("SHARDS_AT=", f.server.Addr(), " ", f.ttl))
	printed, err := command.StdoutPipe()
	must.Succeed(f, err)
	w := new(worker)
	w.Process, err = child.StartWithWait(command, func() error {
		for lines := bufio.NewScanner(printed); lines.Scan(); {
			f.record(w, lines.Text())
		}
		return command.Wait()
	})
	must.Succeed(f, err)
	f.running = append(f.running, w)
}

func (f *fleet) record(from *worker, line string) {
	var what string
	var shard int
	one := &work{by: from}
	_, _ = fmt.Sscan(line, &what, &shard, &one.term, &one.began)
	f.mu.Lock()
	defer f.mu.Unlock()
	if what == "begins" {
		f.works[shard] = append(f.works[shard], one)
	} else if at := slices.IndexFunc(f.works[shard], func(w *work) bool { return w.term == one.term }); what == "ends" && at >= 0 {
		f.works[shard][at].ended = one.began
	}
}

// end sends a signal to the nth process and waits for it to exit. Unfinished work counts as ended
// at the time of the signal.
func (f *fleet) end(n int, by syscall.Signal) {
	w, when := f.running[n], checker.Now()
	f.running = slices.Delete(f.running, n, n+1)
	_ = w.Signal(by) // if it has already exited, its shards stay uneven
	<-w.Ended
	f.each(func(one *work) {
		if one.by == w && one.ended == 0 {
			one.ended = max(when, one.began)
		}
	})
}

func (f *fleet) each(visit func(*work)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, works := range f.works {
		for _, one := range works {
			visit(one)
		}
	}
}

// awaitEven waits until every shard has a leader and the loads differ by at most one. It returns
// the number of shards of each process.
func (f *fleet) awaitEven() []int {
	f.Helper()
	for deadline := time.Now().Add(3*time.Minute + 10*f.ttl); ; time.Sleep(50 * time.Millisecond) {
		loads, led := make([]int, len(f.running)), 0
		f.each(func(one *work) {
			if n := slices.Index(f.running, one.by); n >= 0 && one.ended == 0 {
				loads[n]++
				led++
			}
		})
		if led == *shards && slices.Max(loads)-slices.Min(loads) <= 1 {
			return loads
		}
		if time.Now().After(deadline) {
			f.Fatalf("timed out with shard counts %v, want all shards spread evenly", loads)
		}
	}
}

// gaps returns the idle time before each term that started at or after since, shortest first.
func (f *fleet) gaps(since time.Duration) (gaps []time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for works := range maps.Values(f.works) {
		slices.SortFunc(works, func(a, b *work) int { return int(a.term - b.term) })
		for n := 1; n < len(works); n++ {
			if works[n].began >= since {
				gaps = append(gaps, works[n].began-works[n-1].ended)
			}
		}
	}
	slices.Sort(gaps)
	return gaps
}

func (f *fleet) verify() {
	for len(f.running) > 0 {
		f.end(0, syscall.SIGKILL)
	}
	if gaps := f.gaps(0); len(gaps) == 0 || gaps[0] < 0 {
		f.Errorf("shortest gaps between terms = %v, want at least one gap and no overlap", gaps[:min(len(gaps), 5)])
	}
}

func TestShardsThroughJoinsStopsAndKills(t *testing.T) {
	t.Parallel()
	f, rng := newFleet(t, long), rand.New(rand.NewPCG(uint64(*steps), 0))
	f.join()
	f.awaitEven()
	for range *steps {
		if n := len(f.running); n == 1 || n < 6 && rng.IntN(2) == 0 {
			f.join()
		} else {
			f.end(rng.IntN(n), []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[rng.IntN(2)])
		}
		time.Sleep(time.Duration(rng.Int64N(int64(f.ttl / 2)))) // often in the middle of moves
	}
	t.Logf("final shard counts: %v, after %d changes of leader", f.awaitEven(), len(f.gaps(0)))
}
