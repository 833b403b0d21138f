package leadermetrics_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leadermetrics"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/sharding"
)

// fleet is a group of instances that share 12 shards.
type fleet struct {
	*testing.T
	store   *memstore.Store
	options leadermetrics.Options
	work    func(ctx context.Context, shard int) error
	metrics []*leadermetrics.Metrics
}

func inFleet(t *testing.T, options leadermetrics.Options, test func(f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		test(&fleet{T: t, store: memstore.New(), options: options, work: func(ctx context.Context, _ int) error { <-ctx.Done(); return nil }})
	})
}

func (f *fleet) join() (stop func()) {
	metrics, work := leadermetrics.NewWithOptions(f.options), f.work
	f.metrics = append(f.metrics, metrics)
	var running sync.WaitGroup
	f.Cleanup(running.Wait)
	ctx, stop := context.WithCancel(f.Context())
	running.Go(func() {
		_ = sharding.Lead(ctx, f.store, *leaderelection.NewConfig("ingest"), 12, work,
			leaderelection.WithObserver(metrics), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	})
	pass(15 * time.Second)
	return stop
}

// expect checks the number and the sum of the series, on all instances, that have the metric's name
// and a label value that starts with prefix.
func (f *fleet) expect(metric, prefix string, wantSeries int, wantSum float64) {
	f.Helper()
	series, sum := 0, 0.0
	for _, metrics := range f.metrics {
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(metrics)
		families, err := registry.Gather()
		must.Succeed(f, err)
		for _, family := range families {
			for _, m := range family.GetMetric() {
				for _, label := range m.GetLabel() {
					if family.GetName() == "leaderelection_"+metric && strings.HasPrefix(label.GetValue(), prefix) {
						series++
						sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
					}
				}
			}
		}
	}
	if series != wantSeries || sum != wantSum {
		f.Errorf("%s for %s: got %d series with the sum %v, want %d with %v", metric, prefix, series, sum, wantSeries, wantSum)
	}
}

func TestSeriesOfShardsDoNotGrowWithTheInstances(t *testing.T) {
	inFleet(t, leadermetrics.Options{}, func(f *fleet) {
		f.join()
		for range 5 {
			f.join()
			f.expect("is_leader", "ingest/", 2*12, 12)
		}
		f.expect("shards", "ingest", 0, 0)
	})
}

func TestStuckShardCanBeScrapedAfterTheInstanceHasLeftIt(t *testing.T) {
	inFleet(t, leadermetrics.Options{}, func(f *fleet) {
		f.join()
		f.join()
		var stuckOnce [12]sync.Once
		f.work = func(ctx context.Context, shard int) error {
			stuckOnce[shard].Do(func() { leaderelection.Progress(ctx, time.Second) })
			<-ctx.Done()
			return nil
		}
		stop := f.join()
		stop()
		f.metrics = f.metrics[2:]
		pass(10 * time.Second)
		f.expect("terms_ended_total", "stuck", 1+4, 4) // one series belongs to the group's election
		pass(2 * time.Minute)
		f.expect("terms_ended_total", "stuck", 1, 0)
	})
}

func TestAggregatedShards(t *testing.T) {
	inFleet(t, leadermetrics.Options{AggregateShards: true}, func(f *fleet) {
		f.work = func(ctx context.Context, _ int) error {
			<-ctx.Done()
			time.Sleep(20 * time.Second)
			return nil
		}
		f.join()
		f.join()
		f.expect("shards_led", "ingest/*", 2, 6)
		f.expect("shards_draining", "ingest/*", 2, 6)
		f.expect("draining", "ingest/", 2, 1)
		pass(20 * time.Second)
		f.expect("shards", "ingest/*", 2, 2*12)
		f.expect("shards_led", "ingest/*", 2, 12)
		f.expect("draining", "ingest/", 2, 0)
		f.expect("terms_total", "ingest/", 2, 18)
		f.expect("terms_ended_total", "stepped down", 4, 6)
		f.expect("is_leader", "ingest", 2, 1) // only the balancer's
		f.metrics[0].Forget("ingest")
		f.expect("shards_led", "ingest/*", 1, 6)
	})
}
