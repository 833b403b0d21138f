package machine

import (
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// SchedLatency measures how long this process's goroutines have waited for a CPU since some moment.
type SchedLatency struct {
	started time.Time
	before  atomic.Pointer[metrics.Float64Histogram] // nil until it has been read
}

// Callers of TrackSchedLatency within shareFor of each other share one measurement, so that the
// cost does not grow with the number of store requests.
const shareFor = 10 * time.Millisecond

var newest atomic.Pointer[SchedLatency]

// TrackSchedLatency starts a measurement. It never blocks, so it cannot delay a heartbeat.
func TrackSchedLatency() *SchedLatency {
	if l := newest.Load(); l != nil && time.Since(l.started).Abs() < shareFor {
		return l
	}
	l := &SchedLatency{started: time.Now()}
	newest.Store(l)
	go func() { l.before.Store(readLatencies()) }()
	return l
}

// Longest returns approximately the longest wait that has ended since the measurement started.
func (l *SchedLatency) Longest() time.Duration {
	before, now := l.before.Load(), recentLatencies()
	switch {
	case now == nil:
		return 0
	case before == nil:
		// The goroutine that reads the first histogram has not run yet, so it has itself been
		// waiting for a CPU since the measurement started. Limit the result to the longest wait
		// that the runtime has ever recorded, because in a test, time.Since can return fake time.
		return min(time.Since(l.started), longestAdded(make([]uint64, len(now.Counts)), now))
	default:
		return longestAdded(before.Counts, now)
	}
}

// longestAdded returns the lower bound of the highest bucket whose count has grown.
func longestAdded(before []uint64, now *metrics.Float64Histogram) (longest time.Duration) {
	for i, count := range now.Counts {
		if i > 0 && count > before[i] { // the first bucket has no lower bound
			longest = time.Duration(now.Buckets[i] * float64(time.Second))
		}
	}
	return longest
}

var (
	readingLatencies sync.Mutex
	latencies        atomic.Pointer[metrics.Float64Histogram] // the last result, which is never modified
)

// recentLatencies is like readLatencies, but returns the previous result while another goroutine is
// reading. All elections of an overloaded process would otherwise queue for the runtime's lock.
func recentLatencies() *metrics.Float64Histogram {
	if readingLatencies.TryLock() {
		defer readingLatencies.Unlock()
		latencies.Store(readLatencies())
	}
	return latencies.Load()
}

// readLatencies returns the runtime's histogram, or nil if there is none.
func readLatencies() *metrics.Float64Histogram {
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindFloat64Histogram { // a future Go version could drop the metric
		return nil
	}
	return sample[0].Value.Float64Histogram()
}
