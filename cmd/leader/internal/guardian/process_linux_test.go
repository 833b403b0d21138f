package guardian

import (
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

func TestForgottenZombiesAreReaped(t *testing.T) {
	var pids [2]int
	for i := range pids {
		cmd := exec.Command("true")
		must.Succeed(t, cmd.Start())
		pids[i] = cmd.Process.Pid
		defer func() { _ = cmd.Wait() }()
	}
	stranger, guardian := pids[0], pids[1]
	var last map[int]bool
	eventually.That(t, "the child to exit", func() bool { last = reapForgotten(nil, guardian); return last[stranger] })
	if !processes()[stranger].dead {
		t.Error("the child was reaped on the first pass, when other code could still wait for it")
	}
	reapForgotten(last, guardian)
	if _, there := processes()[stranger]; there || last[guardian] {
		t.Errorf("unrelated zombie remains: %v, guardian marked for reaping: %v; want neither", there, last[guardian])
	}
}

// beSudo is the argument that makes the test binary imitate sudo, which stops itself when its child
// is stopped.
const beSudo = "be-sudo"

func init() {
	if len(os.Args) > 1 && os.Args[1] == beSudo {
		sudo(os.Args[2:])
		os.Exit(1)
	}
}

func sudo(words []string) {
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	cmd := exec.Command(words[0], words[1:]...)
	if cmd.Start() != nil {
		return
	}
	for range children {
		var status syscall.WaitStatus
		if pid, _ := syscall.Wait4(cmd.Process.Pid, &status, syscall.WUNTRACED|syscall.WNOHANG, nil); pid > 0 && status.Stopped() {
			_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		}
	}
}

func TestUnfreezeResumesOnlyProcessesThatWereRunning(t *testing.T) {
	file := filepath.Join(t.TempDir(), "stopped")
	g, err := run(t, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c",
		`sleep 60 & kill -STOP $!; echo $! >"$0"; exec "$@"`, file, os.Args[0], beSudo, os.Args[0], beSudo, "sleep", "60")
	must.Succeed(t, err)
	var stoppedPID int
	eventually.That(t, "all run", func() bool {
		text, _ := os.ReadFile(file)
		stoppedPID, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return stoppedPID != 0 && len(descendants(nil, procInfo.isAlive)) == 5 // the guardian, two like sudo, and two that sleep
	})
	for range 5 {
		must.Succeed(t, g.Extend(afterClockJump(Lease{Sent: fromNow(0), Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)})))
		awaitFrozen(t, g)
		must.Succeed(t, g.Extend(Lease{Sent: fromNow(0), Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}))
		eventually.That(t, "only one is stopped, by hand", func() bool {
			time.Sleep(10 * time.Millisecond)
			stopped := descendants(nil, func(found procInfo) bool { return found.stopped })
			return len(stopped) == 1 && stopped[0].Pid == stoppedPID
		})
	}
}

func TestGuardianSetsItsProcessName(t *testing.T) {
	g, err := run(t, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c", "sleep 60")
	must.Succeed(t, err)
	if name := processes()[g.cmd.Process.Pid].name; name != "guardian" {
		t.Errorf("got process name %q, want \"guardian\"", name)
	}
}
