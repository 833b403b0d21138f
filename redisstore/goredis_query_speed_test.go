package redisstore_test

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/redisstore"
)

// BenchmarkGetLeaderID starts 5,000 calls per second, whether or not the earlier ones have returned,
// with Redis 4 ms away. Pings measure the round trip under the same load. Use -benchtime 100000x,
// because a backlog causes failures only after LockTTL.
func BenchmarkGetLeaderID(b *testing.B) {
	const interval = time.Second / 5000
	f := newFixture(b)
	f.withoutQuarantine().candidate("leader", time.Hour).win()
	options := f.server.Options()
	proxy := servertest.NewProxy(b, options.Addr)
	proxy.Delay(2 * time.Millisecond) // in each direction
	options.Addr = proxy.Addr()
	client := redisstore.NewClient(options, nil)
	defer client.Close()
	election, err := leaderelection.New(redisstore.New(client), leaderelection.NewConfig(f.key),
		leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(b, err)

	var calls, pings latencies
	var failed atomic.Int64
	var running sync.WaitGroup
	start := time.Now()
	for n := 0; b.Loop(); n++ {
		time.Sleep(time.Until(start.Add(time.Duration(n) * interval)))
		running.Go(func() {
			defer calls.addSince(time.Now())
			if id, err := election.GetLeaderID(); err != nil || id != "leader" {
				failed.Add(1)
			}
		})
		if n%100 == 0 {
			running.Go(func() {
				defer pings.addSince(time.Now())
				if err := client.Ping(b.Context()).Err(); err != nil {
					b.Error(err)
				}
			})
		}
	}
	running.Wait()
	b.ReportMetric(float64(failed.Load()), "failed")
	b.ReportMetric(calls.medianMillis(), "median-ms")
	b.ReportMetric(pings.medianMillis(), "ping-ms")
	b.ReportMetric(calls.medianMillis()/pings.medianMillis(), "round-trips")
}

// latencies collects the durations of concurrent calls.
type latencies struct {
	mu  sync.Mutex
	all []time.Duration
}

func (l *latencies) addSince(start time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, time.Since(start))
}

func (l *latencies) medianMillis() float64 {
	slices.Sort(l.all)
	return l.all[len(l.all)/2].Seconds() * 1000
}
