package machine

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
)

// Each busy goroutine runs for about 10ms while the others wait.
func TestSchedLatencyDetectsABusyCPUOnlyAfterItsStart(t *testing.T) {
	waits := TrackSchedLatency()
	await.That(t, "a scheduling latency of 20ms", func() bool { // can take several tries if the machine pauses
		var busy sync.WaitGroup
		until := time.Now().Add(300 * time.Millisecond)
		for range 20 * runtime.GOMAXPROCS(0) {
			busy.Go(func() {
				for time.Now().Before(until) {
				}
			})
		}
		busy.Wait()
		return waits.Longest() >= 20*time.Millisecond
	})

	starved := &SchedLatency{started: time.Now().Add(-time.Second)}
	if got := starved.Longest(); got < 20*time.Millisecond {
		t.Errorf("a measurement whose first reading got no CPU for a second found %v, want at least 20ms", got)
	}

	recent := &SchedLatency{started: time.Now()}
	if got, age := recent.Longest(), time.Since(recent.started); got > age {
		t.Errorf("a measurement without a first reading found %v, want at most its age of %v", got, age)
	}

	await.That(t, "a later measurement without that latency", func() bool {
		later := TrackSchedLatency()
		await.That(t, "the first reading", func() bool { return later.before.Load() != nil })
		return later.Longest() < 20*time.Millisecond
	})
}
