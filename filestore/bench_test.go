//go:build linux || darwin

package filestore

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"example.com/leaderelection"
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
