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
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// exporter keeps whether the instance leads, as it was last told.
type exporter struct {
	metric.Exporter // for what is not called
	leads           atomic.Int64
}

func (e *exporter) Export(_ context.Context, told *metricdata.ResourceMetrics) error {
	for _, scope := range told.ScopeMetrics {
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

func TestOpenTelemetryIsToldWhoLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		told, ended := new(exporter), make(chan error)
		go func() {
			ended <- examples.OpenTelemetry(ctx, memstore.New(), told, func(ctx context.Context) error { <-ctx.Done(); return nil })
		}()
		time.Sleep(2 * time.Minute)
		if told.leads.Load() != 1 {
			t.Error("it was not told that the instance leads")
		}
		stop()
		must.Be(t, <-ended, nil)
		if told.leads.Load() != 0 {
			t.Error("it was not told that the instance has stopped")
		}
	})
}
