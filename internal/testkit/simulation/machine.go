package simulation

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"
)

// simulatedMachine is the machine that a candidate runs on. It implements
// machine.Machine.
//
// While the machine is paused, no timer or response reaches the candidate, and its requests are
// held back, as for a process that is stopped between reading the clock and sending. On resume,
// everything is delivered at once.
type simulatedMachine struct {
	// hadTimelyReply is true once the process has received the server's time in a reply that no
	// fault delayed; see stepServer.
	hadTimelyReply atomic.Bool
	lastLoaded     atomic.Int64 // the highest term of the checked election that the process has read

	process string
	began   time.Time
	rate    float64 // the speed of its clocks relative to true time, which time.Now returns

	mu           sync.Mutex
	rng          *rand.Rand
	pausedAt     time.Time     // when the current pause started; zero if there is none
	pausedFor    time.Duration // total true time of earlier pauses
	dead         bool
	held         []func()
	suspendedAt  time.Time     // when the current suspension started; zero if there is none
	suspendedFor time.Duration // total time for which earlier suspensions stopped the monotonic clock
	jumped       time.Duration // total adjustment of the wall clock
	resumed      time.Time     // when it was last resumed or its clock was set
	onDeath      []func()      // called when the process dies

	neighbor func(process string) *simulatedMachine // returns nil for an unknown process

	members memberEntries
}

func newMachine(process string, rate float64, rng *rand.Rand) *simulatedMachine {
	return &simulatedMachine{process: process, began: time.Now(), rate: rate, rng: rng}
}

// Clocks implements machine.Machine.
func (m *simulatedMachine) Clocks() (mono, wall int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	// The simulation cannot stop goroutines, so one may read the clocks during a suspension, for
	// example when its caller's context expires. The monotonic clock must be stopped for that
	// goroutine too, or the clock would go back when the machine resumes.
	running := m.elapsedAt(cmp.Or(m.suspendedAt, now)) - m.suspendedFor
	return int64(running), m.began.Add(m.elapsedAt(now) + m.jumped).UnixNano()
}

// elapsedAt returns the time from the start of the process until moment, at the rate of this
// machine's clocks.
func (m *simulatedMachine) elapsedAt(moment time.Time) time.Duration {
	return time.Duration(float64(moment.Sub(m.began)) * m.rate)
}

// Random implements machine.Machine.
func (m *simulatedMachine) Random(n time.Duration) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(m.rng.Int64N(int64(n)))
}

// Process implements machine.Machine.
func (m *simulatedMachine) Process() string { return m.process }

// Watch implements machine.Machine. A paused watcher learns of a death when it resumes.
func (m *simulatedMachine) Watch(_ context.Context, process string) <-chan struct{} {
	other := m.neighbor(process)
	if other == nil {
		return nil
	}
	dead := make(chan struct{})
	other.atDeath(func() { m.whenAwake(func() { close(dead) }) })
	return dead
}

// atDeath calls f once the process is dead.
func (m *simulatedMachine) atDeath(f func()) {
	m.mu.Lock()
	if !m.dead {
		m.onDeath = append(m.onDeath, f)
		m.mu.Unlock()
		return
	}
	m.mu.Unlock()
	f()
}

// NewTimer implements machine.Machine.
func (m *simulatedMachine) NewTimer(d time.Duration) (fired <-chan time.Time, stop func() bool) {
	channel := make(chan time.Time, 1)
	return channel, m.after(d, func() { channel <- time.Now() })
}

// sleep returns when d has passed on the machine's clocks and the machine is not paused.
func (m *simulatedMachine) sleep(d time.Duration) {
	fired, _ := m.NewTimer(d)
	<-fired
}

// WithTimeout implements machine.Machine.
func (m *simulatedMachine) WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	ctx := &timeoutContext{Context: inner, deadline: time.Now().Add(m.toTrueTime(d))}
	if earlier, ok := parent.Deadline(); ok && earlier.Before(ctx.deadline) {
		ctx.deadline = earlier
	}
	stop := m.after(d, func() { cancel(context.DeadlineExceeded) })
	return ctx, func() {
		stop()
		cancel(context.Canceled)
	}
}

// timeoutContext is like the result of context.WithTimeout, but uses the machine's timer.
type timeoutContext struct {
	context.Context
	deadline time.Time
}

func (c *timeoutContext) Deadline() (time.Time, bool) { return c.deadline, true }

func (c *timeoutContext) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// toTrueTime converts a duration on this machine's clocks to true time.
func (m *simulatedMachine) toTrueTime(d time.Duration) time.Duration {
	return time.Duration(float64(d) / m.rate)
}

// after calls f once d has passed on the machine's clocks and the machine is not paused, unless
// stop is called first.
func (m *simulatedMachine) after(d time.Duration, f func()) (stop func() bool) {
	var stopped atomic.Bool
	timer := time.AfterFunc(max(m.toTrueTime(d), 1), func() {
		m.whenAwake(func() {
			if !stopped.Load() {
				f()
			}
		})
	})
	return func() bool {
		stopped.Store(true)
		return timer.Stop()
	}
}

// whenAwake calls f, now or when the machine has been resumed.
func (m *simulatedMachine) whenAwake(f func()) {
	m.mu.Lock()
	if m.paused() {
		m.held = append(m.held, f)
		m.mu.Unlock()
		return
	}
	m.mu.Unlock()
	f()
}

// timeAwake returns the true time for which the process has run, excluding pauses.
func (m *simulatedMachine) timeAwake() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.pausedAt, time.Now()).Sub(m.began) - m.pausedFor
}

// paused is like isPaused, but mu is held.
func (m *simulatedMachine) paused() bool { return !m.pausedAt.IsZero() }

func (m *simulatedMachine) isPaused() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.paused()
}

func (m *simulatedMachine) isDead() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.dead
}

// undisturbedSince reports whether the machine has had no pause or clock change since t.
func (m *simulatedMachine) undisturbedSince(t time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.paused() && m.resumed.Before(t)
}

// wasSet reports whether the wall clock has been set to a wrong time.
func (m *simulatedMachine) wasSet() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.jumped != 0
}

// pause pauses the machine and reports whether it was running. If suspends is true, the monotonic
// clock stops too.
func (m *simulatedMachine) pause(suspends bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.paused() || m.dead {
		return false
	}
	m.pausedAt = time.Now()
	if suspends {
		m.suspendedAt = time.Now()
	}
	return true
}

// unpause ends a pause, and restarts the monotonic clock if it was stopped. mu is held.
func (m *simulatedMachine) unpause() {
	if m.paused() {
		m.pausedFor += time.Since(m.pausedAt)
		m.pausedAt = time.Time{}
	}
	if !m.suspendedAt.IsZero() {
		m.suspendedFor += m.elapsedAt(time.Now()) - m.elapsedAt(m.suspendedAt)
		m.suspendedAt = time.Time{}
	}
}

// setWallClock moves the wall clock.
func (m *simulatedMachine) setWallClock(by time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.jumped += by
	m.resumed = time.Now()
}

// resume unpauses the machine. Before anything else can run, it calls the callback named first. It
// then runs everything that was held back, in random order.
func (m *simulatedMachine) resume(first func()) {
	m.mu.Lock()
	if !m.paused() {
		m.mu.Unlock()
		return
	}
	m.unpause()
	m.resumed = time.Now()
	held := m.held
	m.held = nil
	m.rng.Shuffle(len(held), func(i, j int) { held[i], held[j] = held[j], held[i] })
	m.mu.Unlock()
	first()
	for _, f := range held {
		f()
		synctest.Wait()
	}
}

// kill ends the process immediately. Its goroutines finish without any visible effect: its timers
// still fire, but its requests are dropped.
func (m *simulatedMachine) kill() {
	m.mu.Lock()
	m.dead = true
	m.unpause()
	held := slices.Concat(m.held, m.onDeath)
	m.held, m.onDeath = nil, nil
	m.mu.Unlock()
	for _, f := range held {
		f()
	}
}
