package servertest

import (
	"fmt"
	"os"
	"sync"
	"time"
)

// The machine has stalled if a sleep of one sampling interval ends more than maxLateness late, or
// if processes waited for a CPU or for the disk during more than half of an interval. Only Linux
// reports that waiting time, which also covers the servers and commands that a test has started.
const (
	samplingInterval = 100 * time.Millisecond
	maxLateness      = 100 * time.Millisecond
)

// StallMeter measures whether the machine stalls, which is the only reason for which a test may
// repeat a run.
type StallMeter struct {
	mu      sync.Mutex
	timer   *time.Timer // nil after Stop
	sampled time.Time
	waited  time.Duration // the result of timeWaited at the last sample
	stalled bool
}

// StartStallMeter returns a meter that measures until [StallMeter.Stop] is called.
func StartStallMeter() *StallMeter {
	m := &StallMeter{sampled: time.Now(), waited: timeWaited()}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.timer = time.AfterFunc(samplingInterval, func() { m.Stalled() })
	return m
}

// Stalled reports whether the machine has stalled since the meter was started.
func (m *StallMeter) Stalled() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.timer != nil && !m.stalled {
		now, waited := time.Now(), timeWaited()
		m.stalled = now.Sub(m.sampled) > samplingInterval+maxLateness || waited-m.waited > samplingInterval/2
		m.sampled, m.waited = now, waited
		m.timer.Reset(samplingInterval)
	}
	return m.stalled
}

// Stop ends the measurement.
func (m *StallMeter) Stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.timer.Stop()
	m.timer = nil
}

// timeWaited returns the total time for which some process has waited for a CPU or for the disk.
// It returns 0 on systems other than Linux. Tests replace it.
var timeWaited = func() (total time.Duration) {
	for _, resource := range []string{"cpu", "io"} {
		text, _ := os.ReadFile("/proc/pressure/" + resource)
		var average float64
		var microseconds int64
		_, _ = fmt.Sscanf(string(text), "some avg10=%f avg60=%f avg300=%f total=%d", &average, &average, &average, &microseconds)
		total += time.Duration(microseconds) * time.Microsecond
	}
	return total
}

// RepeatIfStalled calls run, and calls it again if it returned false and the machine stalled in
// the meantime. It makes at most the given number of calls, and returns the result of the last.
func RepeatIfStalled(calls int, run func() (ok bool)) (ok bool) {
	for again := true; again && calls > 0; calls-- {
		func() {
			meter := StartStallMeter()
			defer meter.Stop() // run may call t.Fatal
			ok = run()
			again = !ok && meter.Stalled()
		}()
	}
	return ok
}
