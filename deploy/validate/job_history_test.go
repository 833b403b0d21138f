package validate

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// This file writes Prometheus's data files directly, and encodes each metric's samples only once for
// all jobs. promtool would have to parse hundreds of millions of lines for the same history.

const (
	jobInstances   = 3
	historyLength  = 48 * time.Hour
	scrapeInterval = 15 * time.Second
	chunkLength    = 120 * scrapeInterval // as in Prometheus
	blockLength    = 6 * time.Hour        // Prometheus has blocks of 2, 6 and 18 hours at that age
)

// A jobMetric is a series that each instance exports for each job.
type jobMetric struct {
	name   string
	labels []string
	value  func(at time.Time) float64
}

// hourlyJobMetrics returns the series that the rules read, for a job that succeeds every hour.
func hourlyJobMetrics() []jobMetric {
	constant := func(value float64) func(time.Time) float64 { return func(time.Time) float64 { return value } }
	runs := func(at time.Time) float64 { return float64(at.Unix() / 3600) }
	lastRun := func(at time.Time) float64 { return 3600 * runs(at) }
	nextDue := func(at time.Time) float64 { return lastRun(at) + 3600 }
	ended := func(reason string) jobMetric {
		return jobMetric{name: "terms_ended_total", labels: []string{"reason", reason}, value: constant(0)}
	}
	return []jobMetric{
		{name: "is_leader", value: constant(0)},
		{name: "has_leader", value: constant(0)},
		{name: "draining", value: constant(0)},
		{name: "term", value: runs},
		{name: "terms_total", value: runs},
		{name: "terms_ended_total", labels: []string{"reason", contract.ReasonFinished}, value: runs},
		{name: "split_brains_total", value: constant(0)},
		{name: "renewal_failures_total", value: constant(0)},
		{name: "settings", labels: []string{"lock_ttl", "10s", "store_server", "x", "store_database", "0"}, value: constant(1)},
		{name: "job_per_seconds", value: constant(1800)},
		{name: "job_last_run_failed", value: constant(0)},
		{name: "job_last_run_timestamp_seconds", value: lastRun},
		{name: "job_next_due_timestamp_seconds", value: nextDue},
		ended(contract.ReasonExpired),
		ended(contract.ReasonDeposed),
		ended(contract.ReasonResigned),
		ended(contract.ReasonSteppedDown),
		ended(contract.ReasonFailed),
		ended(contract.ReasonStopped),
		ended(contract.ReasonStuck),

		// The results of the recording rules, which a query does not store.
		{name: "job_per_seconds:last", value: constant(1800)},
		{name: "job_last_run_timestamp_seconds:last", value: lastRun},
		{name: "job_next_due_timestamp_seconds:last", value: nextDue},
	}
}

// encode returns the metric's samples for the block that begins at start.
func (m jobMetric) encode(b *testing.B, start time.Time) (encoded []chunks.Meta) {
	for from := start; from.Before(start.Add(blockLength)); from = from.Add(chunkLength) {
		chunk := chunkenc.NewXORChunk()
		appender, err := chunk.Appender()
		must.Succeed(b, err)
		last := from.Add(chunkLength - scrapeInterval)
		for at := from; !at.After(last); at = at.Add(scrapeInterval) {
			appender.Append(0, at.UnixMilli(), m.value(at))
		}
		encoded = append(encoded, chunks.Meta{Chunk: chunk, MinTime: from.UnixMilli(), MaxTime: last.UnixMilli()})
	}
	return encoded
}

type jobSeries struct {
	labels labels.Labels
	metric int // an index into the result of hourlyJobMetrics
}

// writeJobHistory fills Prometheus's data directory with the history of hourly jobs before end.
func writeJobHistory(b *testing.B, dir string, jobs int, end time.Time) {
	metrics := hourlyJobMetrics()
	series := make([]jobSeries, 0, len(metrics)*jobs*jobInstances)
	for i, metric := range metrics {
		for job := range jobs {
			for instance := range jobInstances {
				pairs := []string{
					"__name__", "leaderelection_" + metric.name,
					"election", fmt.Sprint("job-", job),
					"instance", fmt.Sprint("vm-", instance),
					"job", "leader",
				}
				series = append(series, jobSeries{labels: labels.FromStrings(slices.Concat(pairs, metric.labels)...), metric: i})
			}
		}
	}
	slices.SortFunc(series, func(x, y jobSeries) int { return labels.Compare(x.labels, y.labels) })
	for start := end.Add(-historyLength); start.Before(end); start = start.Add(blockLength) {
		writeBlock(b, dir, start, metrics, series)
	}
}

// writeBlock writes one block. The series must be sorted by their labels.
func writeBlock(b *testing.B, dir string, start time.Time, metrics []jobMetric, series []jobSeries) {
	id := fmt.Sprintf("%026d", start.Unix()) // a valid ULID
	dir = filepath.Join(dir, id)
	chunkWriter, err := chunks.NewWriter(filepath.Join(dir, "chunks"))
	must.Succeed(b, err)
	indexWriter, err := index.NewWriter(b.Context(), filepath.Join(dir, "index"))
	must.Succeed(b, err)
	for _, symbol := range symbolsOf(series) {
		must.Succeed(b, indexWriter.AddSymbol(symbol))
	}
	samples := make([][]chunks.Meta, len(metrics))
	for i, metric := range metrics {
		samples[i] = metric.encode(b, start)
	}
	for i, s := range series {
		must.Succeed(b, chunkWriter.WriteChunks(samples[s.metric]...)) // sets the references for the index
		must.Succeed(b, indexWriter.AddSeries(storage.SeriesRef(i), s.labels, samples[s.metric]...))
	}
	must.Succeed(b, chunkWriter.Close())
	must.Succeed(b, indexWriter.Close())
	meta, err := json.Marshal(map[string]any{
		"version":    1,
		"ulid":       id,
		"minTime":    start.UnixMilli(),
		"maxTime":    start.Add(blockLength).UnixMilli(),
		"compaction": map[string]any{"level": 1, "sources": []string{id}},
	})
	must.Succeed(b, err)
	must.Succeed(b, os.WriteFile(filepath.Join(dir, "meta.json"), meta, 0o600))
}

// symbolsOf returns the sorted names and values of all labels.
func symbolsOf(series []jobSeries) []string {
	symbols := map[string]bool{}
	for _, s := range series {
		s.labels.Range(func(label labels.Label) {
			symbols[label.Name] = true
			symbols[label.Value] = true
		})
	}
	return slices.Sorted(maps.Keys(symbols))
}
