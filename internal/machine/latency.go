package machine

import (
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// SchedLatency tracks scheduling latency: how long this process's goroutines have waited for a CPU.
type SchedLatency struct{ seen []uint64 }

// Longest returns approximately the longest scheduling latency since the previous call, or since
// the process started if this is the first call.
func (l *SchedLatency) Longest() (longest time.Duration) {
	waits := readLatencies()
	if waits == nil {
		return 0
	}
	for i, count := range waits.Counts {
		if i > 0 && (i >= len(l.seen) && count > 0 || i < len(l.seen) && count > l.seen[i]) {
			longest = time.Duration(waits.Buckets[i] * float64(time.Second))
		}
	}
	l.seen = waits.Counts
	return longest
}

var (
	readingLatencies sync.Mutex
	latencies        atomic.Pointer[metrics.Float64Histogram] // the last result, which is never modified
)

// readLatencies returns the runtime's histogram, or nil if there is none. While another goroutine
// reads it, the previous result is returned, because all elections of an overloaded process would
// otherwise queue for the runtime's lock.
func readLatencies() *metrics.Float64Histogram {
	if readingLatencies.TryLock() {
		defer readingLatencies.Unlock()
		sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
		metrics.Read(sample)
		if sample[0].Value.Kind() == metrics.KindFloat64Histogram { // a future Go version could drop the metric
			latencies.Store(sample[0].Value.Float64Histogram())
		}
	}
	return latencies.Load()
}
