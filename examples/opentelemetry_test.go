package examples_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"example.com/leaderelection/examples"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// exporter records the latest exported value of leaderelection_is_leader.
type exporter struct {
	metric.Exporter // nil; supplies the methods that are never called
	leads           atomic.Int64
}

func (e *exporter) Export(_ context.Context, exported *metricdata.ResourceMetrics) error {
	for _, scope := range exported.ScopeMetrics {
		for _, m := range scope.Metrics {
			if gauge, ok := m.Data.(metricdata.Gauge[float64]); ok && m.Name == "leaderelection_is_leader" {
				e.leads.Store(int64(gauge.DataPoints[0].Value))
			}
		}
	}
	return nil
}

func (*exporter) Temporality(kind metric.InstrumentKind) metricdata.Temporality {
	return metric.DefaultTemporalitySelector(kind)
}

func (*exporter) Aggregation(kind metric.InstrumentKind) metric.Aggregation {
	return metric.DefaultAggregationSelector(kind)
}

func (*exporter) ForceFlush(context.Context) error { return nil }
func (*exporter) Shutdown(context.Context) error   { return nil }

func TestOpenTelemetryExportsLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		exported, ended := new(exporter), make(chan error)
		go func() {
			ended <- examples.OpenTelemetry(ctx, memstore.New(), exported, func(ctx context.Context) error { <-ctx.Done(); return nil })
		}()
		time.Sleep(2 * time.Minute)
		if exported.leads.Load() != 1 {
			t.Error("the exported is_leader gauge is not 1 while the instance leads")
		}
		stop()
		must.Be(t, <-ended, nil)
		if exported.leads.Load() != 0 {
			t.Error("the exported is_leader gauge is not 0 after the instance stopped")
		}
	})
}
