package bidqueue

import (
	"runtime/metrics"
	"time"

	"example.com/leaderelection/contract"
)

const (
	checkInterval = time.Millisecond

	// A check that is later than this follows a pause, such as one by a container's CPU limit. Responses
	// have arrived meanwhile, although their goroutines may not be runnable yet.
	maxLateness = 5 * time.Millisecond
)

// An idleWatch checks at short intervals whether the process has CPU time to spare.
type idleWatch struct {
	isBusy func() bool // reports whether a goroutine is waiting for a CPU
	timer  *time.Timer // nil unless a check is scheduled
	due    time.Time
}

// BusySource is implemented by stores in tests, whose simulated processes do not follow the real load.
type BusySource interface {
	IsProcessBusy() bool
}

func newIdleWatch(store contract.Store) idleWatch {
	if source, ok := store.(BusySource); ok {
		return idleWatch{isBusy: source.IsProcessBusy}
	}
	return idleWatch{isBusy: hasRunnableGoroutines}
}

// schedule makes a timer call f, which must call check. It does nothing if a check is scheduled.
func (w *idleWatch) schedule(f func()) {
	if w.timer == nil {
		w.due = time.Now().Add(checkInterval)
		w.timer = time.AfterFunc(checkInterval, f)
	}
}

func (w *idleWatch) stop() {
	if w.timer != nil && w.timer.Stop() {
		w.timer = nil
	}
}

// check reports whether the process is idle.
func (w *idleWatch) check() bool {
	w.timer = nil
	return time.Since(w.due) <= maxLateness && !w.isBusy()
}

func hasRunnableGoroutines() bool {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Uint64() > 0
}
