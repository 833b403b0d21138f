// Package watchdog finds out that work hangs: it has promised a sign of life, and gives none.
package watchdog

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/wakeup"
)

// Watchdog is that of one term. It sleeps until it is first fed.
type Watchdog struct {
	term   context.Context
	on     machine.Machine
	stuck  func()
	wasFed atomic.Bool
	sign   atomic.Int64 // how long the latest one holds; 0 once watch has seen it
}

// New returns a watchdog that calls stuck, once at most and only before term ends.
func New(term context.Context, on machine.Machine, stuck func()) *Watchdog {
	return &Watchdog{term: term, on: on, stuck: stuck}
}

type key struct{}

// In returns a ctx by which Feed finds w.
func (w *Watchdog) In(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, w) }

// WasFed reports whether the work has given a sign. A nil Watchdog has had none.
func (w *Watchdog) WasFed() bool { return w != nil && w.wasFed.Load() }

// Feed gives a sign to the watchdog of ctx, if there is one. It holds for that time, and for ever if that is 0.
func Feed(ctx context.Context, holds time.Duration) {
	w, ok := ctx.Value(key{}).(*Watchdog)
	if !ok {
		return
	}
	if holds <= 0 {
		holds = math.MaxInt64
	}
	w.sign.Store(int64(holds))
	if !w.wasFed.Swap(true) {
		go w.watch()
	}
}

// watch counts its own naps, and asks no clock. So a pause of the whole process, in which the work can give no
// sign, counts as one nap however long it is.
func (w *Watchdog) watch() {
	var holds, quiet, nap time.Duration
	for wakeup.Sleep(w.term, w.on, nap) == nil {
		quiet += nap
		if sign := w.sign.Swap(0); sign != 0 {
			holds, quiet = time.Duration(sign), 0
		}
		if quiet > holds {
			w.stuck()
			return
		}
		nap = min(max(holds/10, time.Millisecond), time.Second)
	}
}
