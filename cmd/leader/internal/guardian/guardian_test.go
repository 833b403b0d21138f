//go:build unix

package guardian

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	eventually "example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
)

// beGuardian makes the test binary a guardian. What is tested here is what leader run
// cannot be brought to do at will; the rest is tested there.
const beGuardian = "be-guardian"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == beGuardian {
		if Main(os.Args[2:], func(_ context.Context, file []byte, failure Failure) {
			_ = os.WriteFile(string(file), []byte(failure), 0o600)
		}) != nil {
			os.Exit(1)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

func run(t *testing.T, lease Lease, words ...string) (*Guardian, error) {
	t.Helper()
	return runLingering(t, 0, lease, words...)
}

func runLingering(t *testing.T, linger time.Duration, lease Lease, words ...string) (*Guardian, error) {
	t.Helper()
	g, err := New(beGuardian)
	must.Succeed(t, err)
	t.Cleanup(func() { g.Kill(); g.Dismiss() })
	return g, g.Run(Command{Path: "/bin/sh", Args: words, Env: os.Environ(), OnLose: syscall.SIGTERM, Grace: time.Minute, Linger: linger}, lease)
}

func TestCommandIsNotStartedAfterItsLease(t *testing.T) {
	file := filepath.Join(t.TempDir(), "started")
	for name, lease := range map[string]Lease{
		"none":                   {},
		"over":                   {Ask: in(-2 * time.Second), Kill: in(-time.Second)},
		"about to be over":       {Ask: in(-time.Second), Kill: in(time.Hour)},
		"by the wall clock only": {Ask: Moment{Mono: in(time.Hour).Mono, Wall: in(-time.Second).Wall}, Kill: in(time.Hour)},
	} {
		if _, err := run(t, lease, "sh", "-c", ": > "+file); !errors.Is(err, ErrTooLate) {
			t.Errorf("%s: %v, want ErrTooLate", name, err)
		}
	}
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a command was started: %v", err)
	}
}

// expect runs a command that something happens to soon. Where this machine was too busy for that, it
// does so again, and soon is later.
func expect(t *testing.T, want Outcome, run func(soon time.Duration) (*Guardian, error)) {
	t.Helper()
	for soon := 200 * time.Millisecond; ; soon *= 3 {
		g, err := run(soon)
		got := Outcome{}
		if err == nil {
			got = outcomeOf(t, g)
		}
		if got == want {
			return
		}
		if soon > 5*time.Second {
			t.Fatalf("%+v, %v, want %+v", got, err, want)
		}
		g.Dismiss()
	}
}

func outcomeOf(t *testing.T, g *Guardian) Outcome {
	t.Helper()
	select {
	case <-g.Ended():
	case <-time.After(30 * time.Second):
		t.Fatal("the command has not ended")
	}
	outcome, err := g.Outcome()
	if err != nil {
		t.Error(err)
	}
	g.Dismiss() // a process may have one guardian at a time
	outcome.Killed = regexp.MustCompile(` \(\d+\)`).ReplaceAllString(outcome.Killed, "")
	return outcome
}

func TestCommandIsAskedAndThenKilledByTheClock(t *testing.T) {
	expect(t, Outcome{Status: 7, Asked: true}, func(soon time.Duration) (*Guardian, error) {
		return run(t, Lease{Ask: in(soon), Kill: in(time.Hour)}, "sh", "-c", "trap 'exit 7' TERM; while :; do sleep 0.01; done")
	})
	expect(t, Outcome{Status: 128 + 15, Asked: true}, func(soon time.Duration) (*Guardian, error) { // also one that is stopped
		return run(t, Lease{Ask: in(soon), Kill: in(time.Hour)}, "sh", "-c", "kill -STOP $$")
	})
	expect(t, Outcome{Status: 128 + 9, Asked: true}, func(soon time.Duration) (*Guardian, error) {
		return run(t, Lease{Ask: in(soon), Kill: in(soon + 50*time.Millisecond)}, "sh", "-c", "trap '' TERM; while :; do sleep 0.01; done")
	})
}

// A shell, or npm, ends at once when it is asked. What it has started has its time all the same.
func TestWhatAnAskedCommandLeavesIsKilledWithTheLease(t *testing.T) {
	var lease Lease
	var margin time.Duration
	expect(t, Outcome{Status: 128 + 15, Asked: true, Killed: "sleep"}, func(soon time.Duration) (*Guardian, error) {
		lease, margin = Lease{Ask: in(soon), Kill: in(2 * soon)}, soon
		return run(t, lease, "sh", "-c", "(trap '' TERM; exec sleep 60) & wait")
	})
	if left := lease.Kill.Left(); left > margin/2 {
		t.Errorf("it was killed %v before its lease ended", left)
	}
}

// stays leaves two behind: one that ignores SIGTERM, and one in a session of its own that notes it.
const stays = `
	(trap '' TERM; exec sleep 600) &
	setsid sh -c 'trap ": >\"$0/told\"; exit" TERM; : >"$0/ready"; while :; do sleep 0.01; done' "$0" &
	until [ -e "$0/ready" ]; do sleep 0.01; done
	exit 3`

func TestWhatACommandLeavesForGoodIsToldToEndAndThenKilled(t *testing.T) {
	dir := t.TempDir()
	g, err := runLingering(t, time.Millisecond, Lease{Ask: in(time.Hour), Kill: in(time.Hour)}, "sh", "-c", stays, dir)
	must.Succeed(t, err)
	if got := outcomeOf(t, g); got.Status != 3 || got.Asked || !strings.Contains(got.Killed, ", ") { // a busy machine may not have made one a sleep yet
		t.Errorf("%+v", got)
	}
	if _, err := os.Stat(filepath.Join(dir, "told")); err != nil {
		t.Errorf("it was not told to end: %v", err)
	}
}

func TestWhatACommandLeavesIsKilledWithTheLease(t *testing.T) {
	g, err := runLingering(t, time.Hour, Lease{Ask: in(time.Hour), Kill: in(time.Hour)}, "sh", "-c", "setsid sleep 600 & exit 3")
	must.Succeed(t, err)
	eventually.That(t, "the command has ended", g.HasExited)
	if !g.HasLeftRunning() {
		t.Error("it is said to have left nothing")
	}
	must.Succeed(t, g.Extend(Lease{Ask: in(time.Hour), Kill: in(0)}))
	if got := outcomeOf(t, g); got.Status != 3 || got.Asked || got.Killed == "" {
		t.Errorf("%+v", got)
	}
}

// Every command has ended a moment before its guardian has seen that nothing of it is left.
func TestACommandThatLeavesNothingIsNotSaidTo(t *testing.T) {
	for range 10 {
		g, err := runLingering(t, time.Hour, Lease{Ask: in(time.Hour), Kill: in(time.Hour)}, "sh", "-c", "sleep 0.02")
		must.Succeed(t, err)
		outcomeOf(t, g)
		if g.HasLeftRunning() {
			t.Fatal("it is said to have left something running")
		}
		g.Dismiss()
	}
}

// Half an order must not be followed by another, which would be read as its other half.
func TestAGuardianThatDoesNotListenIsToldNothingMore(t *testing.T) {
	lease := Lease{Ask: in(time.Hour), Kill: in(time.Hour)}
	g, err := run(t, lease, "sh", "-c", "sleep 60")
	must.Succeed(t, err)
	must.Succeed(t, g.cmd.Process.Signal(syscall.SIGSTOP))
	for range 1 << 20 / 64 { // more than a pipe takes
		if err = g.Extend(lease); err != nil {
			break
		}
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%v, want a pipe that is full", err)
	}
	must.Be(t, g.Extend(lease), fs.ErrClosed)
}

func TestF41LeaseIsReleasedOnlyForADeadParentOfWhoseCommandNothingIsLeft(t *testing.T) {
	eventually.That(t, "the end of what earlier tests have killed", func() bool { return nothingIsLeft(0, nil) })
	here, gone := os.Getppid(), os.Getppid()+1
	for name, test := range map[string]struct {
		parent int
		adopts bool
		want   bool
	}{
		"it is dead":                          {gone, true, true},
		"it lives":                            {here, true, false},
		"orphans of the command aren't known": {gone, false, false},
	} {
		s := supervisor{parent: test.parent, adopts: test.adopts, lease: Lease{Kill: in(50 * time.Millisecond)}}
		if got := s.isLast(); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A guardian takes a moment to start. Its parent may be elected and die in that moment.
func TestF41LeaseOfAParentThatDiedBeforeItsGuardianBeganIsReleased(t *testing.T) {
	g, err := New(beGuardian)
	must.Succeed(t, err)
	t.Cleanup(g.Dismiss)
	released := filepath.Join(t.TempDir(), "released")
	command := Command{Path: "/bin/true", Args: []string{"true"}, OnLose: syscall.SIGTERM, Release: []byte(released)}
	must.Succeed(t, g.tell(order{Start: &command, Parent: os.Getpid() + 1, Lease: &Lease{Ask: in(time.Minute), Kill: in(time.Minute)}}, time.Minute))
	eventually.That(t, "the release", func() bool { _, err := os.Stat(released); return err == nil })
}

// aheadOf is a lease whose time is over by the wall clock only.
func aheadOf(lease Lease) Lease {
	lease.Kill.Wall -= int64(2 * time.Hour)
	return lease
}

// frozen runs a command with a child in a session of its own, and has it frozen. Both write for as
// long as they run; so much they have written.
func frozen(t *testing.T) (g *Guardian, written func() int64) {
	t.Helper()
	parent, child := filepath.Join(t.TempDir(), "parent"), filepath.Join(t.TempDir(), "child")
	size := func(file string) int64 {
		info, err := os.Stat(file)
		if err != nil {
			return 0
		}
		return info.Size()
	}
	g, err := run(t, Lease{Ask: in(time.Hour), Kill: in(time.Hour)}, "sh", "-c", `
		trap 'exit 7' TERM
		setsid sh -c 'while :; do echo; sleep 0.001; done >"$0"' "$1" &
		while :; do echo; sleep 0.001; done >"$0"`, parent, child)
	must.Succeed(t, err)
	eventually.That(t, "both run", func() bool { return size(parent) > 0 && size(child) > 0 })
	must.Succeed(t, g.Extend(aheadOf(Lease{Sent: in(0), Ask: in(time.Hour), Kill: in(time.Hour)})))
	awaitFrozen(t, g)
	time.Sleep(lookAgain) // on a busy machine, a signal may take its time
	return g, func() int64 { return size(parent) + size(child) }
}

// awaitFrozen waits for the next report that the command stands still.
func awaitFrozen(t *testing.T, g *Guardian) {
	t.Helper()
	for {
		select {
		case frozen := <-g.Froze():
			if frozen {
				return
			}
		case <-time.After(30 * time.Second):
			t.Fatal("the command isn't frozen")
		}
	}
}

func TestF03CommandStandsStillUntilTheStoreHasConfirmedItsLease(t *testing.T) {
	before := in(0)
	g, written := frozen(t)
	was := written()
	expectStill := func(why string) {
		t.Helper()
		time.Sleep(2 * lookAgain)
		if now := written(); now != was {
			t.Errorf("%s: it has written %d bytes", why, now-was)
		}
	}
	expectStill("its lease has ended by the wall clock")

	must.Succeed(t, g.Extend(Lease{Sent: before, Ask: in(time.Hour), Kill: in(time.Hour)}))
	expectStill("the store was asked before that, and the clock is set back")

	must.Succeed(t, g.Extend(aheadOf(Lease{Sent: in(0), Ask: in(time.Hour), Kill: in(time.Hour)})))
	awaitFrozen(t, g)
	expectStill("the clock was set ahead again")

	must.Succeed(t, g.Extend(Lease{Sent: in(0), Ask: in(time.Hour), Kill: in(time.Hour)}))
	eventually.That(t, "it goes on", func() bool { return written() > was })
	must.Succeed(t, g.End(syscall.SIGTERM, time.Hour))
	if got := outcomeOf(t, g); got != (Outcome{Status: 7, Asked: true}) {
		t.Errorf("%+v", got)
	}
}

func TestF02FrozenCommandIsKilledUnlessItsLeaseIsConfirmed(t *testing.T) {
	const soon = 3 * lookAgain
	for name, end := range map[string]func(*Guardian) error{
		"the lease ends": func(g *Guardian) error { return g.Extend(aheadOf(Lease{Ask: in(0), Kill: in(soon)})) },
		"asked to end":   func(g *Guardian) error { return g.End(syscall.SIGTERM, soon) },
		"the leader has died": func(g *Guardian) error {
			return errors.Join(g.Extend(aheadOf(Lease{Ask: in(time.Hour), Kill: in(soon)})), g.pipe.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, written := frozen(t)
			was := written()
			must.Succeed(t, end(g))
			if got := outcomeOf(t, g); got != (Outcome{Status: 128 + 9, Asked: true}) {
				t.Errorf("%+v", got)
			}
			if now := written(); now != was {
				t.Errorf("it has written %d bytes before its end", now-was)
			}
		})
	}
}
