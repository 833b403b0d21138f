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

	eventually "example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
)

func TestWhatNobodyWaitsForIsReaped(t *testing.T) {
	var pids [2]int
	for i := range pids {
		cmd := exec.Command("true")
		must.Succeed(t, cmd.Start())
		pids[i] = cmd.Process.Pid
		defer func() { _ = cmd.Wait() }()
	}
	stranger, guardian := pids[0], pids[1]
	var last map[int]bool
	eventually.That(t, "its end", func() bool { last = reapForgotten(nil, guardian); return last[stranger] })
	if !processes()[stranger].dead {
		t.Error("it was reaped at the first look, while somebody may wait for it")
	}
	reapForgotten(last, guardian)
	if _, there := processes()[stranger]; there || last[guardian] {
		t.Errorf("a stranger is still there: %v, the guardian was to be reaped: %v", there, last[guardian])
	}
}

// beSudo makes the test binary one that stops itself when its child was stopped, as sudo does.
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

func TestUnfrozenAreThoseThatRanBefore(t *testing.T) {
	file := filepath.Join(t.TempDir(), "stopped")
	g, err := run(t, Lease{Ask: in(time.Hour), Kill: in(time.Hour)}, "sh", "-c",
		`sleep 60 & kill -STOP $!; echo $! >"$0"; exec "$@"`, file, os.Args[0], beSudo, os.Args[0], beSudo, "sleep", "60")
	must.Succeed(t, err)
	var byHand int
	eventually.That(t, "all run", func() bool {
		text, _ := os.ReadFile(file)
		byHand, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return byHand != 0 && len(descendants(nil, branch.lives)) == 5 // the guardian, two like sudo, and two that sleep
	})
	for range 5 {
		must.Succeed(t, g.Extend(aheadOf(Lease{Sent: in(0), Ask: in(time.Hour), Kill: in(time.Hour)})))
		awaitFrozen(t, g)
		must.Succeed(t, g.Extend(Lease{Sent: in(0), Ask: in(time.Hour), Kill: in(time.Hour)}))
		eventually.That(t, "only one is stopped, by hand", func() bool {
			time.Sleep(10 * time.Millisecond)
			stopped := descendants(nil, func(found branch) bool { return found.stopped })
			return len(stopped) == 1 && stopped[0].Pid == byHand
		})
	}
}

func TestTheKernelKnowsTheGuardianByItsName(t *testing.T) {
	g, err := run(t, Lease{Ask: in(time.Hour), Kill: in(time.Hour)}, "sh", "-c", "sleep 60")
	must.Succeed(t, err)
	if name := processes()[g.cmd.Process.Pid].name; name != "guardian" {
		t.Errorf("it is called %q", name)
	}
}
