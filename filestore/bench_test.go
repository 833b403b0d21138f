//go:build linux || darwin

package filestore

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// BenchmarkElection reports how long the first leader takes in a new directory, and how long a
// follower takes after the leader was stopped. $TMPDIR selects the file system.
func BenchmarkElection(b *testing.B) {
	root, elected := b.TempDir(), make(chan time.Time)
	join := func(dir string) (stop func()) {
		election, err := leaderelection.New(New(dir), leaderelection.NewConfig(key), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(b, err)
		ctx, cancel := context.WithCancel(b.Context())
		done := make(chan error, 1)
		go func() {
			done <- election.Lead(ctx, func(ctx context.Context) error {
				elected <- time.Now()
				<-ctx.Done()
				return nil
			})
		}()
		return func() { cancel(); must.Succeed(b, <-done) }
	}
	times := map[string][]time.Duration{}
	for i := 0; b.Loop(); i++ {
		dir, start := filepath.Join(root, strconv.Itoa(i)), time.Now()
		stopLeader := join(dir)
		times["first"] = append(times["first"], (<-elected).Sub(start))
		stopFollower := join(dir)
		time.Sleep(200*time.Millisecond + time.Duration(i%20)*time.Millisecond) // at each phase of its polling
		start = time.Now()
		stopLeader()
		times["handover"] = append(times["handover"], (<-elected).Sub(start))
		stopFollower()
	}
	b.ReportMetric(0, "ns/op")
	for name, all := range times {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2].Seconds()*1000, name+"-median-ms")
		b.ReportMetric(all[len(all)-1].Seconds()*1000, name+"-max-ms")
	}
}

// electionCounts are the numbers of elections per process that the benchmarks compare.
var electionCounts = []int{10, 2000}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	must.Succeed(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkRenewal reports the CPU time of a renewal alone, in memory if possible, while the process
// holds many leases.
func BenchmarkRenewal(b *testing.B) {
	for _, count := range electionCounts {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			store, leases := New(fastDir(b)), make([]contract.Lease, count)
			for i := range leases {
				candidate := contract.Candidate{Key: strconv.Itoa(i), ID: "a", TTL: time.Hour}
				state, err := store.Acquire(b.Context(), contract.Bid{Candidate: candidate, Claim: candidate.Key})
				must.Succeed(b, err)
				leases[i] = state.Lease
				leases[i].Key = candidate.Key
			}
			before := cpuTime(b)
			for i := 0; b.Loop(); i++ {
				if state, err := store.Renew(b.Context(), leases[i%count]); err != nil || state.Verdict != contract.Granted {
					b.Fatalf("got %v and error %v, want a renewal", state.Verdict, err)
				}
			}
			b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/float64(b.N), "cpu-µs/renewal")
			for _, lease := range leases {
				must.Succeed(b, store.Release(b.Context(), lease, contract.End{}))
			}
		})
	}
}

// BenchmarkManyElections leads many elections with the default settings, in memory if possible, and
// divides all CPU time of the process by the number of renewals. It fails if a term is lost.
func BenchmarkManyElections(b *testing.B) {
	for _, count := range electionCounts {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			var started, ended, renewals atomic.Int64
			store := New(fastDir(b))
			store.directory.step = func(name string) {
				if name == "written" {
					renewals.Add(1)
				}
			}
			ctx, stop := context.WithCancel(b.Context())
			var wg sync.WaitGroup
			defer wg.Wait()
			defer stop()
			for i := range count {
				election, err := leaderelection.New(store, leaderelection.NewConfig(strconv.Itoa(i)), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
				must.Succeed(b, err)
				wg.Go(func() {
					_ = election.Lead(ctx, func(ctx context.Context) error {
						started.Add(1)
						<-ctx.Done()
						ended.Add(1)
						return nil
					})
				})
			}
			await.That(b, "a leader in every election", func() bool { return started.Load() >= int64(count) })
			before := cpuTime(b)
			renewals.Store(0)
			for b.Loop() {
				time.Sleep(3 * leaderelection.DefaultLockTTL)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/float64(renewals.Load()), "cpu-µs/renewal")
			if lost := ended.Load(); lost > 0 {
				b.Errorf("%d terms were lost, want none", lost)
			}
		})
	}
}
