package bidqueue

import (
	"runtime/metrics"
	"time"

	"example.com/leaderelection/contract"
)

const (
	checkInterval = time.Millisecond

	// checksPerGoroutine is for how many checks a runnable goroutine may be working on a bid. If no
	// turn ends for longer, the runnable goroutines are taken for the program's own.
	checksPerGoroutine = 5

	// A check that is later than this follows a pause, such as one by a container's CPU limit. Responses
	// have arrived meanwhile, although their goroutines may not be runnable yet.
	maxLateness = 5 * time.Millisecond
)

// A cpuWatch checks at short intervals whether the bids in flight may be waiting for the CPU. It counts
// checks instead of time, because no time counts while the process is paused.
type cpuWatch struct {
	runnable func() int  // the number of goroutines that are waiting for a CPU
	timer    *time.Timer // nil unless a check is scheduled
	due      time.Time
	checks   int // since a turn has last ended, or hasRoom has returned true
}

// RunnableSource is implemented by stores in tests, whose simulated processes do not follow the real
// load.
type RunnableSource interface {
	RunnableGoroutines() int
}

func newCPUWatch(store contract.Store) cpuWatch {
	if source, ok := store.(RunnableSource); ok {
		return cpuWatch{runnable: source.RunnableGoroutines}
	}
	return cpuWatch{runnable: runnableGoroutines}
}

// schedule makes a timer call f, which must call hasRoom. It does nothing if a check is scheduled.
func (w *cpuWatch) schedule(f func()) {
	if w.timer == nil {
		w.due = time.Now().Add(checkInterval)
		w.timer = time.AfterFunc(checkInterval, f)
	}
}

func (w *cpuWatch) stop() {
	if w.timer != nil && w.timer.Stop() {
		w.timer = nil
	}
}

func (w *cpuWatch) recordProgress() { w.checks = 0 }

// hasRoom makes a check, and reports whether the bids in flight are waiting only for the store.
func (w *cpuWatch) hasRoom() bool {
	w.timer = nil
	w.checks++
	runnable := w.runnable()
	if time.Since(w.due) > maxLateness {
		runnable = max(runnable, 1)
	}
	if w.checks <= runnable*checksPerGoroutine {
		return false
	}
	w.checks = 0
	return true
}

func runnableGoroutines() int {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}
