// Package watchdog detects work that is stuck, meaning that it has missed the deadline for its next
// progress report.
package watchdog

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/wakeup"
)

// Watchdog monitors the work of one term. It is inactive until the first call to [Feed].
type Watchdog struct {
	term     context.Context
	machine  machine.Machine
	stuck    func(timeout time.Duration)
	wasFed   atomic.Bool
	reported atomic.Int64 // timeout of the latest progress report; reset to 0 when watch reads it
}

// New returns a Watchdog for one leadership term. If a progress report is overdue, the Watchdog
// calls the stuck function and passes it the timeout that was exceeded. It does so at most once,
// and only while the term context has not been canceled.
func New(term context.Context, m machine.Machine, stuck func(timeout time.Duration)) *Watchdog {
	return &Watchdog{term: term, machine: m, stuck: stuck}
}

type key struct{}

// Attach returns a copy of ctx that carries w, for use with [Feed].
func (w *Watchdog) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, key{}, w)
}

// WasFed reports whether the work has ever reported progress. It returns false for a nil Watchdog.
func (w *Watchdog) WasFed() bool { return w != nil && w.wasFed.Load() }

// Feed reports progress to the watchdog in ctx, if there is one. The next report is due within
// timeout. A timeout of 0 means that no further report is required, and a negative one that the
// report is already overdue.
func Feed(ctx context.Context, timeout time.Duration) {
	w, ok := ctx.Value(key{}).(*Watchdog)
	if !ok {
		return
	}
	if timeout == 0 {
		timeout = math.MaxInt64
	}
	w.reported.Store(int64(timeout))
	if !w.wasFed.Swap(true) {
		go w.watch()
	}
}

// watch calls w.stuck when a progress report is overdue. It measures elapsed time by adding up its
// own sleeps instead of reading a clock. If the whole process is paused, so that the work cannot
// report progress, the pause counts as only one sleep, however long it lasts.
func (w *Watchdog) watch() {
	var timeout, elapsed, interval time.Duration
	for wakeup.Sleep(w.term, w.machine, interval) == nil {
		elapsed += interval
		if reported := w.reported.Swap(0); reported != 0 {
			timeout, elapsed = time.Duration(reported), 0
		}
		if elapsed > timeout {
			w.stuck(timeout)
			return
		}
		interval = min(max(timeout/10, time.Millisecond), time.Second)
	}
}
