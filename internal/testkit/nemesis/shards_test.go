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
	shards = flag.Int("shards", 32, "how many shards there are")
	steps  = flag.Int("steps", 10, "how many random joins, stops and kills the shards go through")
)

// TestShardsInstance is a process of the tests below. For each term, it prints when its work began, and when it ended.
// After a lost lease, only its beginning is vouched for.
func TestShardsInstance(t *testing.T) {
	address, lease, ok := strings.Cut(os.Getenv("SHARDS_AT"), " ")
	if !ok {
		t.Skip("other tests start it")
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
				const finishing = 20 * time.Millisecond // the lease is kept for that
				now = checker.Now() + finishing
				time.Sleep(finishing)
			}
			fmt.Println("ends", shard, term, int64(now))
		}
		return nil
	}, leaderelection.WithLogger(slog.New(slog.DiscardHandler))))
}

// work is that of one term of a shard.
type work struct {
	by           *worker
	term         int64
	began, ended time.Duration // ended is 0 while it goes on
}

type worker struct{ *child.Process }

// fleet is processes that share the shards, and all that they have printed.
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
	t.Cleanup(f.judge)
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
			f.hear(w, lines.Text())
		}
		return command.Wait()
	})
	must.Succeed(f, err)
	f.running = append(f.running, w)
}

func (f *fleet) hear(from *worker, line string) {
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

// end ends the nth process. One that is killed has worked until then.
func (f *fleet) end(n int, by syscall.Signal) {
	w, when := f.running[n], checker.Now()
	f.running = slices.Delete(f.running, n, n+1)
	_ = w.Signal(by) // it may have ended by itself: then its shards stay uneven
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

// awaitEven returns how many shards each leads, once all are led and none leads two more than another.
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
			f.Fatalf("they lead %v", loads)
		}
	}
}

// gaps returns for how long nobody worked before each term that began since then, the shortest first.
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

func (f *fleet) judge() {
	for len(f.running) > 0 {
		f.end(0, syscall.SIGKILL)
	}
	if gaps := f.gaps(0); len(gaps) == 0 || gaps[0] < 0 {
		f.Errorf("two have worked on one shard, or none has moved: nobody worked for %v", gaps[:min(len(gaps), 5)])
	}
}

func TestShardsThroughJoinsStopsAndKills(t *testing.T) {
	t.Parallel()
	f, dice := newFleet(t, long), rand.New(rand.NewPCG(uint64(*steps), 0))
	f.join()
	f.awaitEven()
	for range *steps {
		if n := len(f.running); n == 1 || n < 6 && dice.IntN(2) == 0 {
			f.join()
		} else {
			f.end(dice.IntN(n), []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[dice.IntN(2)])
		}
		time.Sleep(time.Duration(dice.Int64N(int64(f.ttl / 2)))) // often in the middle of moves
	}
	t.Logf("in the end they lead %v, after %d changes of leader", f.awaitEven(), len(f.gaps(0)))
}
