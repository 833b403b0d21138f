package guardian

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

const (
	// withoutLists is the environment variable that makes a guardian act as it does on a kernel
	// without /proc/PID/task/TID/children.
	withoutLists = "TEST_WITHOUT_LISTS"
	// beThreaded is the argument that makes the test binary start a process in a new session from a
	// thread other than its main thread, and write the PID to a file.
	beThreaded = "be-threaded"
)

func init() {
	if os.Getenv(withoutLists) != "" {
		kernelListsChildren = func() bool { return false }
	}
	if len(os.Args) > 2 && os.Args[1] == beThreaded {
		go func() { // init occupies the main thread
			runtime.LockOSThread()
			cmd := exec.Command("sleep", "600")
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			if cmd.Start() == nil {
				_ = os.WriteFile(os.Args[2], fmt.Appendln(nil, cmd.Process.Pid), 0o600)
				_ = cmd.Wait()
			}
		}()
		time.Sleep(10 * time.Minute)
		os.Exit(1)
	}
}

// onBothKernels runs test with and without the kernel's lists of children.
func onBothKernels(t *testing.T, test func(t *testing.T)) {
	t.Run("with lists", test)
	t.Run("without lists", func(t *testing.T) {
		t.Setenv(withoutLists, "1")
		original := kernelListsChildren
		t.Cleanup(func() { kernelListsChildren = original })
		kernelListsChildren = func() bool { return false }
		test(t)
	})
}

func longLease() Lease { return Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)} }

// awaitPID waits for a line with a PID in file.
func awaitPID(t *testing.T, file string) (pid int) {
	t.Helper()
	eventually.That(t, "a PID in "+file, func() bool {
		text, _ := os.ReadFile(file)
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid != 0
	})
	return pid
}

func TestF31ChildOfAnyThreadIsFrozenAndKilled(t *testing.T) {
	onBothKernels(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "pid")
		g, err := run(t, longLease(), "sh", "-c", `exec "$@"`, "sh", os.Args[0], beThreaded, file)
		must.Succeed(t, err)
		pid := awaitPID(t, file)
		must.Succeed(t, g.Extend(afterClockJump(longLease())))
		eventually.That(t, "the thread's child to be frozen", func() bool { found, _ := inspect(pid); return found.stopped })
		must.Succeed(t, g.Signal(syscall.SIGKILL))
		outcomeOf(t, g)
		if found, there := inspect(pid); there {
			t.Errorf("the thread's child is still there: %+v", found)
		}
	})
}

// Each generation of the relay starts the next one and exits, so no PID stays valid for long. The
// relay is outside the command's process group, and ends when its directory is removed.
func TestF31ProcessThatKeepsForkingIsWaitedForAndKilled(t *testing.T) {
	const relay = `[ -d "$1" ] && [ $2 -lt 100000 ] || exit; echo >>"$1/log"; sh -c "$0" "$0" "$1" $(($2 + 1)) &`
	if !kernelListsChildren() {
		t.Skip("a scan of a busy machine can take longer than a generation lives")
	}
	dir := t.TempDir()
	g, err := runLingering(t, time.Hour, longLease(), "sh", "-c", `setsid sh -c "$0" "$0" "$1" 0`, relay, dir)
	must.Succeed(t, err)
	eventually.That(t, "200 generations", func() bool {
		log, _ := os.ReadFile(filepath.Join(dir, "log"))
		return len(log) > 200
	})
	must.Succeed(t, g.Signal(syscall.SIGKILL))
	outcomeOf(t, g)
	// This process has adopted whatever the guardian left.
	if !nothingIsLeft(0, nil) {
		t.Errorf("processes survived the command: %v", leftBehind(0, nil))
	}
}

func TestF31KilledGuardianLeavesOnlySparedProcesses(t *testing.T) {
	onBothKernels(t, func(t *testing.T) {
		spared := exec.Command("sleep", "600")
		must.Succeed(t, spared.Start())
		defer func() { _, _ = spared.Process.Kill(), spared.Wait() }()
		file := filepath.Join(t.TempDir(), "pid")
		g, err := run(t, longLease(), "sh", "-c", `setsid sh -c 'sleep 600 & echo $! >"$0"; wait' "$0" & wait`, file)
		must.Succeed(t, err)
		awaitPID(t, file)
		g.Dismiss()
		if got, want := fmt.Sprint(leftBehind(0, nil)), fmt.Sprintf("[sleep (%d)]", spared.Process.Pid); got != want {
			t.Errorf("got the processes %s, want %s", got, want)
		}
	})
}

func TestWalksAreRepeatedUntilNothingChanges(t *testing.T) {
	alive, dead := procInfo{}, procInfo{dead: true}
	for name, test := range map[string]struct {
		walks      []tree
		finds      int
		wantStable bool
	}{
		"nothing changes":           {[]tree{{1: alive}, {1: alive}}, 1, true},
		"an entry was skipped":      {[]tree{{1: dead}, {2: alive}, {2: alive}}, 2, true},
		"a parent forks, and exits": {[]tree{{1: alive}, {1: dead}, {1: dead, 2: alive}, {1: dead, 2: alive}}, 2, true},
		"it never stops changing":   {[]tree{{1: dead}, {2: dead}, {3: dead}, {4: dead}}, 4, false},
	} {
		all, stable := settle(func(tree) (next tree) {
			next, test.walks = test.walks[0], test.walks[1:]
			return next
		})
		if _, found := all[test.finds]; !found || stable != test.wantStable {
			t.Errorf("%s: got %v and stable = %t, want process %d and %t", name, all, stable, test.finds, test.wantStable)
		}
	}
}

// The test counts system calls, so a busy machine does not affect it.
func TestCostOfEndingACommandIgnoresOtherProcesses(t *testing.T) {
	if _, err := os.Stat(fmt.Sprintf("/proc/self/task/%d/children", os.Getpid())); err != nil {
		t.Skipf("the kernel does not list children: %v", err)
	}
	const others = 500
	for range others {
		cmd := exec.Command("sleep", "600")
		must.Succeed(t, cmd.Start())
		t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	}
	g, err := runLingering(t, time.Hour, longLease(), "sh", "-c", "exit 0")
	must.Succeed(t, err)
	<-g.Ended()
	counters, err := os.ReadFile(procPath(g.cmd.Process.Pid, "io"))
	if err != nil {
		t.Skipf("the kernel does not count reads: %v", err)
	}
	_, rest, _ := strings.Cut(string(counters), "syscr:")
	var reads int
	_, err = fmt.Sscan(rest, &reads)
	must.Succeed(t, err)
	if reads > others {
		t.Errorf("the guardian made %d reads beside %d other processes, want fewer than one for each", reads, others)
	}
}

func FuzzProcessName(f *testing.F) {
	for _, name := range []string{"sh", "", ") Z 1 1 (", "a\nb", "(("} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		parseStat([]byte(name)) // must not panic
		got, ok := parseStat([]byte("9 (" + name + ") T 7 8 8 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 5\n"))
		if want := (procInfo{name: name, parent: 7, group: 8, stopped: true}); !ok || got != want {
			t.Errorf("got %+v, %t, want %+v", got, ok, want)
		}
	})
}
