// Package machine is what an election takes from the machine it runs on: clocks,
// timers, chance, and which processes live. Everything else it gets from its Store.
// The one use of another Machine than Real is to test: a machine that is paused or
// suspended, whose clocks run too fast or jump, and whose dice fall the same way again.
package machine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"example.com/leaderelection/contract"
)

// Machine is one machine, or one process on it. All methods are safe for
// concurrent use.
type Machine interface {
	// Clocks returns what the monotonic and the wall clock show at one moment, in
	// nanoseconds. Where they count from is the machine's own affair.
	Clocks() (mono, wall int64)

	// NewTimer sends once on the channel after d, unless it is stopped before.
	NewTimer(d time.Duration) (fired <-chan time.Time, stop func() bool)

	// WithTimeout is context.WithTimeout.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)

	// Random returns a duration from 0 up to, but not including, n, which is
	// greater than 0.
	Random(n time.Duration) time.Duration

	// Process names this process, and Watch proves the death of one that has such a name.
	Process() string
	Watch(ctx context.Context, name string) (dead <-chan struct{})
}

// Replace makes an election, which must not have been started, run on another
// machine. The root package sets it, since what it replaces is not exported.
var Replace func(election any, with Machine)

// Freezes tells an election, which must not have been started, that its work can be frozen: leader run
// does that. Then a jump of the wall clock ends no term, if the store confirms the lease. What is sent on
// asks has the election ask at once, with work being frozen already. The root package sets it, too.
var Freezes func(election any) (asks chan<- struct{})

// Outlasts tells an election that what its work has begun may go on after the work has returned: the application beside
// leader serve, or what --after has not undone. From then on, a lease that has lapsed is left to run out. The root
// package sets it, too.
var Outlasts func(election any)

// Shard tells an election, which must not have been started, what it is to package sharding. The work of a shard
// may then fail without ending the candidacy. The root package sets it, too.
var Shard func(election any, is contract.Sharding)

// DoneError is what the work of a job returns if the job was done before the term ended: leader once then waits for
// what the job has left running.
type DoneError struct{ Result error } // of the job

func (d DoneError) Error() string { return fmt.Sprint("done: ", d.Result) }

// ErrKilled is wrapped by what the work of a job returns if others have killed its command. One more instance then
// has a go, and if the job is killed there too, it has failed.
var ErrKilled = errors.New("killed")

// Real is the machine that this process runs on.
type Real struct{}

// epoch is where this process counts its monotonic time from.
var epoch = time.Now()

// Clocks reads both clocks; time.Now does so in one go.
func (Real) Clocks() (mono, wall int64) {
	t := time.Now()
	return int64(t.Sub(epoch)), t.UnixNano()
}

// NewTimer makes a timer.
func (Real) NewTimer(d time.Duration) (fired <-chan time.Time, stop func() bool) {
	timer := time.NewTimer(d)
	return timer.C, timer.Stop
}

// WithTimeout is context.WithTimeout.
func (Real) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Random draws from the runtime's generator.
func (Real) Random(n time.Duration) time.Duration { return rand.N(n) }
