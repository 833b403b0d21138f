package machine

import (
	"runtime/metrics"
	"slices"
	"time"
)

// SchedLatency tracks scheduling latency: how long this process's goroutines have waited for a CPU.
type SchedLatency struct{ seen []uint64 }

// Longest returns approximately the longest scheduling latency since the previous call, or since
// the process started if this is the first call.
func (l *SchedLatency) Longest() (longest time.Duration) {
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindFloat64Histogram { // a future Go version could drop the metric
		return 0
	}
	waits := sample[0].Value.Float64Histogram()
	for i, count := range waits.Counts {
		if i > 0 && (i >= len(l.seen) && count > 0 || i < len(l.seen) && count > l.seen[i]) {
			longest = time.Duration(waits.Buckets[i] * float64(time.Second))
		}
	}
	l.seen = slices.Clone(waits.Counts)
	return longest
}
