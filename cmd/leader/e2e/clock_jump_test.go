//go:build unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/wallclock"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// clockFile is the variable that names a file with a wall clock offset for leader and its guardian.
// The file holds the time at which the offset takes effect, the offset, and optionally the offset
// before that time.
const clockFile = "TEST_CLOCK"

// setWallClock makes this process use the offset in clockFile, if that variable is set.
func setWallClock() {
	file := os.Getenv(clockFile)
	if file == "" {
		return
	}
	wallclock.At = func(t time.Time) int64 {
		var since, ahead, before int64
		text, _ := os.ReadFile(file)
		if n, _ := fmt.Sscan(string(text), &since, &ahead, &before); n < 2 || t.UnixNano() < since {
			return t.UnixNano() + before
		}
		return t.UnixNano() + ahead
	}
	wallclock.SetAlarm = newAlarm()
}

// newAlarm returns a replacement for the kernel's alarm, which does not know the offset.
func newAlarm() func(reading int64) <-chan struct{} {
	var due atomic.Int64 // zero while no alarm is set
	expired := make(chan struct{}, 1)
	go func() {
		for range time.Tick(20 * time.Millisecond) {
			reading := due.Load()
			if reading != 0 && reading <= wallclock.At(time.Now()) && due.CompareAndSwap(reading, 0) {
				expired <- struct{}{}
			}
		}
	}()
	return func(reading int64) <-chan struct{} {
		due.Store(reading)
		return expired
	}
}

// wallClock is a wall clock that a test can set for the processes that it starts.
type wallClock struct{ file string }

func newWallClock(t *testing.T) wallClock { return wallClock{filepath.Join(t.TempDir(), "clock")} }

// start starts a leader process that uses this clock.
func (c wallClock) start(t *testing.T, url string, args ...string) *process {
	t.Helper()
	return start(t, []string{"LEADER_STORE=" + url, clockFile + "=" + c.file}, args...)
}

func (c wallClock) setAhead(t *testing.T) {
	t.Helper()
	next := write(t, filepath.Dir(c.file), "next", fmt.Sprint(time.Now().UnixNano(), " ", int64(time.Hour)), 0o600)
	must.Succeed(t, os.Rename(next, c.file))
}

// freezeByClockJump starts a scenario, sets its clock ahead, and waits until the command is frozen.
// The guardian has one second to freeze it before leader kills both, so a busy machine may need
// another attempt.
func freezeByClockJump(t *testing.T, begin func(wallClock) *process) (leader *process) {
	t.Helper()
	logged := func(text string) bool { return strings.Contains(leader.stderr.String(), text) }
	const late = "did not stop the command in time"
	retryIfStalled(func() bool {
		clock := newWallClock(t)
		leader = begin(clock)
		clock.setAhead(t)
		await(t, "the command to be frozen", func() bool { return logged("command is frozen") || logged(late) })
		return !logged(late)
	})
	if logged(late) {
		t.Fatal("the guardian did not freeze the command in time")
	}
	return leader
}

// The heartbeats are rare, because a renewal just after the clock jump would confirm the lease
// before the command is frozen.
func TestF03JobContinuesWhenTheClockJumpsForward(t *testing.T) {
	t.Parallel()
	leader := freezeByClockJump(t, func(clock wallClock) *process {
		leader := clock.start(t, redisWithoutQuarantine(t).URL(), "once", "--ttl", "50m", "--heartbeat", "20m", "--key", "invoices", "--per", "1h", "--", "sh", "-c", "trap 'echo asked to end' TERM; echo begun; read line; echo done")
		leader.awaitOutput("begun")
		return leader
	})

	leader.awaitLog("clock jumped forward or machine was suspended; command is frozen until the store confirms the lease by=1h")
	leader.awaitLog("store confirmed the lease; resuming the command")
	_ = leader.stdin.Close()
	leader.expect(0, "begun\ndone\n")
	if log := leader.stderr.String(); strings.Contains(log, "guardian") || strings.Count(log, "leading") != 1 {
		t.Errorf("want one term and no mention of the guardian in the log, got:\n%s", log)
	}
}

func TestF03CommandKeepsDrainingWhenTheClockJumpsForward(t *testing.T) {
	t.Parallel()
	leader := freezeByClockJump(t, func(clock wallClock) *process {
		leader := clock.start(t, redisWithoutQuarantine(t).URL(), "run", "--ttl", "50m", "--heartbeat", "20m", "--grace", "1m", "--", "sh", "-c", "trap 'echo ending; read line; exit 7' TERM; echo begun; while :; do sleep 0.01; done")
		leader.awaitOutput("begun")
		leader.signal(syscall.SIGTERM)
		leader.awaitOutput("ending")
		return leader
	})

	leader.awaitLog("resuming the command")
	_ = leader.stdin.Close()
	leader.expectStatus(7)
	leader.awaitLog("released the lease")
}

// To the machine itself, a suspension looks the same as a clock jump.
func TestF02CommandIsSuspendedAndThenKilledIfAnotherInstanceLeads(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	var server *redistest.Mini
	var link *servertest.Proxy
	var dir string
	leader := freezeByClockJump(t, func(clock wallClock) *process {
		server, dir = redisWithoutQuarantine(t), t.TempDir()
		link = servertest.NewProxy(t, server.Addr())
		leader := clock.start(t, "redis://"+link.Addr(), append([]string{"run", "--ttl", "1m", "--id", "first"}, witnessCommand(dir, withChildren...)...)...)
		awaitWitnesses(t, dir, "first", processCount)
		link.BlackHole()
		return leader
	})

	// Advance the store's clock past the lease's expiry. Only a new candidate believes such a step.
	server.SetClockBack(-2 * time.Minute)
	startRun(t, server.URL(), append([]string{"--ttl", "1m", "--id", "second"}, witnessCommand(dir, withChildren...)...)...)
	awaitWitnesses(t, dir, "second", processCount)
	link.Restore()

	leader.awaitLog("deposed")
	leader.awaitLog("command exited status=137")
	expectSuccession(t, dir, processCount)
}
