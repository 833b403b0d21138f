package examples

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	bridge "go.opentelemetry.io/contrib/bridges/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/leadermetrics"
)

// OpenTelemetry runs work on the leader and sends the election's Prometheus metrics, under the same
// names, to a go.opentelemetry.io/otel exporter.
func OpenTelemetry(ctx context.Context, store contract.Store, exporter metric.Exporter, work func(context.Context) error) error {
	metrics, registry := leadermetrics.New(), prometheus.NewRegistry()
	registry.MustRegister(metrics)
	reader := metric.NewPeriodicReader(exporter, metric.WithProducer(bridge.NewMetricProducer(bridge.WithGatherer(registry))))
	provider := metric.NewMeterProvider(metric.WithReader(reader))

	election, err := leaderelection.New(store, leaderelection.NewConfig("reports"), leaderelection.WithObserver(metrics))
	if err == nil {
		err = election.Lead(ctx, work)
	}
	return errors.Join(err, provider.Shutdown(context.WithoutCancel(ctx))) // Shutdown flushes the metrics
}
