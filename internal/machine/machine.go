// Package machine abstracts what an election needs from the machine that it runs on: clocks,
// timers, random numbers and process liveness. Everything else comes from the store.
//
// Implementations other than [Real] exist only for tests. They simulate a machine that is paused or
// suspended, clocks that run fast or jump, and reproducible random numbers.
package machine

import (
	"context"
	"math/rand/v2"
	"time"
)

// Machine provides the clocks, timers, random numbers and process identity of one process. All
// methods are safe for concurrent use.
type Machine interface {
	// Clocks returns simultaneous readings of the monotonic clock and the wall clock, in
	// nanoseconds. The epoch of each clock is up to the implementation.
	Clocks() (mono, wall int64)

	// NewTimer returns a channel that receives one value after d, unless stop is called first.
	NewTimer(d time.Duration) (fired <-chan time.Time, stop func() bool)

	// WithTimeout is like [context.WithTimeout], but uses this machine's timers.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)

	// Random returns a random duration in [0, n). n must be positive.
	Random(n time.Duration) time.Duration

	// Process returns a name that identifies this process. Watch takes such a name and returns a
	// channel that is closed once that process is proven dead.
	Process() string
	Watch(ctx context.Context, name string) (dead <-chan struct{})
}

// Real is the [Machine] that this process actually runs on.
type Real struct{}

// epoch is the origin of the monotonic readings that Clocks returns.
var epoch = time.Now()

// Clocks implements [Machine]. A single call to [time.Now] reads both clocks.
func (Real) Clocks() (mono, wall int64) {
	t := time.Now()
	return int64(t.Sub(epoch)), t.UnixNano()
}

// NewTimer implements [Machine].
func (Real) NewTimer(d time.Duration) (fired <-chan time.Time, stop func() bool) {
	timer := time.NewTimer(d)
	return timer.C, timer.Stop
}

// WithTimeout implements [Machine].
func (Real) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Random implements [Machine].
func (Real) Random(n time.Duration) time.Duration { return rand.N(n) }
