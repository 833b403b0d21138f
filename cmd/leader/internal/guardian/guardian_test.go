//go:build unix

package guardian

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// beGuardian is the argument that makes the test binary act as a guardian. This package tests the
// situations that cannot be produced reliably through "leader run". The end-to-end tests cover the
// rest.
const beGuardian = "be-guardian"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == beGuardian {
		release := func(_ context.Context, file []byte, failure Failure) {
			_ = os.WriteFile(string(file), []byte(failure), 0o600)
		}
		if Main(os.Args[2:], release, func([]byte, string) {}) != nil {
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
	g, err := New(os.Stdin, beGuardian)
	must.Succeed(t, err)
	t.Cleanup(func() { g.Kill(); g.Dismiss() })
	return g, g.Run(Command{Path: "/bin/sh", Args: words, Env: os.Environ(), OnLose: syscall.SIGTERM, Grace: time.Minute, Linger: linger}, lease)
}

func TestCommandIsNotStartedAfterItsLease(t *testing.T) {
	file := filepath.Join(t.TempDir(), "started")
	for name, lease := range map[string]Lease{
		"zero":                   {},
		"expired":                {Ask: fromNow(-2 * time.Second), Kill: fromNow(-time.Second)},
		"about to expire":        {Ask: fromNow(-time.Second), Kill: fromNow(time.Hour)},
		"by the wall clock only": {Ask: Moment{Mono: fromNow(time.Hour).Mono, Wall: fromNow(-time.Second).Wall}, Kill: fromNow(time.Hour)},
	} {
		if _, err := run(t, lease, "sh", "-c", ": > "+file); !errors.Is(err, ErrTooLate) {
			t.Errorf("%s: got error %v, want ErrTooLate", name, err)
		}
	}
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a command was started: %v", err)
	}
}

func TestAllWaitsForAFrozenStartupShareOneMinute(t *testing.T) {
	before := time.Now()
	g, err := New(os.Stdin, beGuardian)
	took := time.Since(before)
	must.Succeed(t, err)
	defer g.Dismiss()
	if limit := g.readyBy.Sub(before); limit < time.Minute || limit > time.Minute+took {
		t.Errorf("got a limit of %v from the start of New, which took %v, want one minute", limit, took)
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		frozen := &Guardian{readyBy: began.Add(time.Minute)}
		frozen.AwaitReady(t.Context())
		frozen.AwaitReady(t.Context())
		if waited := time.Since(began); waited != time.Minute {
			t.Errorf("two calls waited for %v, want one minute in all", waited)
		}
	})
}

// expect checks the outcome of a command that has a deadline after the short delay soon. If the
// outcome differs and the machine has stalled, it retries with a longer delay.
func expect(t *testing.T, want Outcome, run func(soon time.Duration) (*Guardian, error)) {
	t.Helper()
	var got Outcome
	var err error
	soon := 200 * time.Millisecond
	ok := servertest.RepeatIfStalled(4, func() bool {
		var g *Guardian
		g, err = run(soon)
		if err == nil {
			got = outcomeOf(t, g)
		} else {
			got = Outcome{}
			g.Dismiss()
		}
		soon *= 3
		return got == want
	})
	if !ok {
		t.Fatalf("got %+v, %v, want %+v", got, err, want)
	}
}

func outcomeOf(t *testing.T, g *Guardian) Outcome {
	t.Helper()
	select {
	case <-g.Ended():
	case <-time.After(30 * time.Second):
		t.Fatal("the command did not exit within 30s")
	}
	outcome, err := g.Outcome()
	if err != nil {
		t.Error(err)
	}
	g.Dismiss() // a process may have one guardian at a time
	outcome.Killed = regexp.MustCompile(` \(?\d+\)?`).ReplaceAllString(outcome.Killed, "")
	return outcome
}

func TestCommandIsSignaledAndThenKilledAtItsDeadlines(t *testing.T) {
	expect(t, Outcome{Status: 7, Asked: true}, func(soon time.Duration) (*Guardian, error) {
		return run(t, Lease{Ask: fromNow(soon), Kill: fromNow(time.Hour)}, "sh", "-c", "trap 'exit 7' TERM; while :; do sleep 0.01; done")
	})
	// A suspended command.
	expect(t, Outcome{Status: 128 + 15, Asked: true}, func(soon time.Duration) (*Guardian, error) {
		return run(t, Lease{Ask: fromNow(soon), Kill: fromNow(time.Hour)}, "sh", "-c", "kill -STOP $$")
	})
	expect(t, Outcome{Status: 128 + 9, Asked: true}, func(soon time.Duration) (*Guardian, error) {
		return run(t, Lease{Ask: fromNow(soon), Kill: fromNow(soon + 50*time.Millisecond)}, "sh", "-c", "trap '' TERM; while :; do sleep 0.01; done")
	})
}

// A shell or npm exits immediately when signaled. Its children must still get the full time.
func TestLeftoversOfASignaledCommandAreKilledWhenTheLeaseEnds(t *testing.T) {
	var lease Lease
	var margin time.Duration
	killed := "sleep"
	if runtime.GOOS != "linux" {
		killed = "process group"
	}
	expect(t, Outcome{Status: 128 + 15, Asked: true, Killed: killed}, func(soon time.Duration) (*Guardian, error) {
		lease, margin = Lease{Ask: fromNow(soon), Kill: fromNow(2 * soon)}, soon
		return run(t, lease, "sh", "-c", "(trap '' TERM; exec sleep 60) & wait")
	})
	if left := lease.Kill.Left(); left > margin/2 {
		t.Errorf("the leftover was killed %v before the lease ended, want it killed at the end", left)
	}
}

// setsid is the command that starts a process in its own session. It is empty where the guardian
// cannot follow such a process, as on macOS, or where the command is missing.
var setsid = func() string {
	if _, err := exec.LookPath("setsid"); err != nil || runtime.GOOS != "linux" {
		return ""
	}
	return "setsid"
}()

// twoLeftovers is a script that leaves two processes behind: one that ignores SIGTERM, and one in
// its own session that records SIGTERM in a file.
var twoLeftovers = `
	(trap '' TERM; exec sleep 600) &
	` + setsid + ` sh -c 'trap ": >\"$0/signaled\"; exit" TERM; : >"$0/ready"; while :; do sleep 0.01; done' "$0" &
	until [ -e "$0/ready" ]; do sleep 0.01; done
	exit 3`

func TestLingeringLeftoversAreSignaledAndThenKilled(t *testing.T) {
	dir := t.TempDir()
	g, err := runLingering(t, time.Millisecond, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c", twoLeftovers, dir)
	must.Succeed(t, err)
	// On a busy machine, one may not have run sleep yet.
	if got := outcomeOf(t, g); got.Status != 3 || got.Asked || got.Killed == "" || setsid != "" && !strings.Contains(got.Killed, ", ") {
		t.Errorf("got %+v, want status 3, not Asked, and several killed processes", got)
	}
	if _, err := os.Stat(filepath.Join(dir, "signaled")); err != nil {
		t.Errorf("the leftover did not receive SIGTERM: %v", err)
	}
}

func TestLeftoversAreKilledWhenTheLeaseEnds(t *testing.T) {
	g, err := runLingering(t, time.Hour, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c", setsid+" sleep 600 & exit 3")
	must.Succeed(t, err)
	eventually.That(t, "the command has ended", g.HasExited)
	if !g.HasLeftovers() {
		t.Error("HasLeftovers() = false, want true")
	}
	must.Succeed(t, g.Extend(Lease{Ask: fromNow(time.Hour), Kill: fromNow(0)}))
	if got := outcomeOf(t, g); got.Status != 3 || got.Asked || got.Killed == "" {
		t.Errorf("got %+v, want status 3, not Asked, and a killed process", got)
	}
}

// Every command exits shortly before its guardian has confirmed that no process is left.
func TestNoLeftoversAreReportedIfThereAreNone(t *testing.T) {
	for range 10 {
		g, err := runLingering(t, time.Hour, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c", "sleep 0.02")
		must.Succeed(t, err)
		outcomeOf(t, g)
		if g.HasLeftovers() {
			t.Fatal("HasLeftovers() = true, want false")
		}
		g.Dismiss()
	}
}

func TestF31KilledGuardianLeavesNothingRunning(t *testing.T) {
	// The script's child holds the pipe open until it is killed. The hook sleeps first, because
	// nothing shows when the guardian has reported its start.
	const script = `(echo started; exec sleep 60) >"$PIPE" & wait`
	for name, test := range map[string]struct {
		command, after string
		await          func(*Guardian)
	}{
		"the command":    {command: script, await: func(g *Guardian) { <-g.Ended() }},
		"the After hook": {command: ":", after: "sleep 1; " + script, await: func(g *Guardian) { <-g.AfterEnded() }},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "pipe")
			must.Succeed(t, syscall.Mkfifo(path, 0o600))
			pipe, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
			must.Succeed(t, err)
			defer func() { _ = syscall.Close(pipe) }()
			read := func() (int, error) { return syscall.Read(pipe, make([]byte, 100)) }
			g, err := New(os.Stdin, beGuardian)
			must.Succeed(t, err)
			t.Cleanup(g.Dismiss)
			command := Command{
				Path:  Shell,
				Args:  []string{"sh", "-c", test.command},
				Env:   append(os.Environ(), "PIPE="+path),
				After: After{Line: test.after, Within: time.Hour},
			}
			must.Succeed(t, g.Run(command, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour), End: fromNow(time.Hour)}))
			eventually.That(t, "the script has started", func() bool { n, _ := read(); return n > 0 })

			g.Kill()

			test.await(g)
			if n, err := read(); n != 0 || err != nil {
				t.Errorf("reading the script's pipe returned %d, %v, want the end of the file", n, err)
			}
		})
	}
}

// A partial request must not be followed by another one, which would be decoded as its remainder.
func TestNothingIsSentAfterAWriteTimesOut(t *testing.T) {
	lease := Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}
	g, err := run(t, lease, "sh", "-c", "exec sleep 60")
	must.Succeed(t, err)
	must.Succeed(t, g.cmd.Process.Signal(syscall.SIGSTOP))
	for range 1 << 20 / 64 { // more than a pipe can hold
		err = g.Extend(lease)
		if err != nil {
			break
		}
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("got %v, want a timeout on the full pipe", err)
	}
	must.Be(t, g.Extend(lease), fs.ErrClosed)
}

func TestF41LeaseIsReleasedOnlyIfTheParentAndItsCommandAreGone(t *testing.T) {
	eventually.That(t, "the processes of earlier tests have exited", func() bool { return nothingIsLeft(0, nil) })
	alive, gone := os.Getppid(), os.Getppid()+1
	for name, test := range map[string]struct {
		parent int
		adopts bool
		want   bool
	}{
		"parent is dead":            {gone, true, true},
		"parent is alive":           {alive, true, false},
		"orphans cannot be tracked": {gone, false, false},
	} {
		s := supervisor{parent: test.parent, adopts: test.adopts, lease: Lease{Kill: fromNow(50 * time.Millisecond)}}
		if got := s.canRelease(); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// A guardian takes a moment to start, during which its parent can be elected and die.
func TestF41LeaseOfAParentThatDiedBeforeItsGuardianStartedIsReleased(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only on Linux can a guardian be sure that no process of the command is left")
	}
	g, err := New(os.Stdin, beGuardian)
	must.Succeed(t, err)
	t.Cleanup(g.Dismiss)
	released := filepath.Join(t.TempDir(), "released")
	command := Command{Path: "/bin/sh", Args: []string{"sh", "-c", ":"}, OnLose: syscall.SIGTERM, Release: []byte(released)}
	must.Succeed(t, g.send(request{Start: &command, Parent: os.Getpid() + 1, Lease: &Lease{Ask: fromNow(time.Minute), Kill: fromNow(time.Minute)}}, time.Minute))
	eventually.That(t, "the release", func() bool { _, err := os.Stat(released); return err == nil })
}

// afterClockJump returns a lease that has ended by the wall clock only.
func afterClockJump(lease Lease) Lease {
	lease.Kill.Wall -= int64(2 * time.Hour)
	return lease
}

// frozen starts a command that has a child in its own session, and makes the guardian freeze both.
// Both processes write to files while they run, and written returns the total size.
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
	g, err := run(t, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c", `
		trap 'exit 7' TERM
		`+setsid+` sh -c 'while :; do echo; sleep 0.001; done >"$0"' "$1" &
		while :; do echo; sleep 0.001; done >"$0"`, parent, child)
	must.Succeed(t, err)
	eventually.That(t, "both processes are running", func() bool { return size(parent) > 0 && size(child) > 0 })
	must.Succeed(t, g.Extend(afterClockJump(Lease{Sent: fromNow(0), Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)})))
	awaitFrozen(t, g)
	time.Sleep(pollInterval) // signal delivery can be slow on a busy machine
	return g, func() int64 { return size(parent) + size(child) }
}

// awaitFrozen waits for the next report that the command is frozen.
func awaitFrozen(t *testing.T, g *Guardian) {
	t.Helper()
	for {
		select {
		case frozen := <-g.FrozenChanged():
			if frozen {
				return
			}
		case <-time.After(30 * time.Second):
			t.Fatal("the command was not frozen within 30s")
		}
	}
}

func TestF03CommandIsFrozenUntilTheStoreHasConfirmedItsLease(t *testing.T) {
	before := fromNow(0)
	g, written := frozen(t)
	was := written()
	expectFrozen := func(why string) {
		t.Helper()
		time.Sleep(2 * pollInterval)
		if now := written(); now != was {
			t.Errorf("%s: the command wrote %d bytes, want none", why, now-was)
		}
	}
	expectFrozen("its lease has ended by the wall clock")

	must.Succeed(t, g.Extend(Lease{Sent: before, Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}))
	expectFrozen("the renewal was sent before the jump, and the clock was set back")

	must.Succeed(t, g.Extend(afterClockJump(Lease{Sent: fromNow(0), Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)})))
	awaitFrozen(t, g)
	expectFrozen("the clock was set ahead again")

	must.Succeed(t, g.Extend(Lease{Sent: fromNow(0), Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}))
	eventually.That(t, "the command resumes", func() bool { return written() > was })
	must.Succeed(t, g.End(syscall.SIGTERM, time.Hour))
	if got := outcomeOf(t, g); got != (Outcome{Status: 7, Asked: true}) {
		t.Errorf("got %+v, want status 7 and Asked", got)
	}
}

func TestF02FrozenCommandIsKilledUnlessItsLeaseIsConfirmed(t *testing.T) {
	const soon = 3 * pollInterval
	for name, end := range map[string]func(*Guardian) error{
		"the lease ends":      func(g *Guardian) error { return g.Extend(afterClockJump(Lease{Ask: fromNow(0), Kill: fromNow(soon)})) },
		"a stop is requested": func(g *Guardian) error { return g.End(syscall.SIGTERM, soon) },
		"the leader has died": func(g *Guardian) error {
			return errors.Join(g.Extend(afterClockJump(Lease{Ask: fromNow(time.Hour), Kill: fromNow(soon)})), g.pipe.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, written := frozen(t)
			was := written()
			must.Succeed(t, end(g))
			if got := outcomeOf(t, g); got != (Outcome{Status: 128 + 9, Asked: true}) {
				t.Errorf("got %+v, want status 137 and Asked", got)
			}
			if now := written(); now != was {
				t.Errorf("the command wrote %d bytes before it was killed, want none", now-was)
			}
		})
	}
}

// The parent retries only a start that has certainly run nothing, so it needs both reports.
func TestGuardianReportsItsAttemptAndWhyItFailed(t *testing.T) {
	g, err := New(os.Stdin, beGuardian)
	must.Succeed(t, err)
	far := fromNow(time.Hour)
	err = g.Run(Command{Path: os.DevNull, Args: []string{"null"}}, Lease{Ask: far, Kill: far, End: far})
	must.Be(t, err, syscall.EACCES)
	if !g.starting.Load() {
		t.Error("the guardian tried to start the command, but did not report that first")
	}
}
