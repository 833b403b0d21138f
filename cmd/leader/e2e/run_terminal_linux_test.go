package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// atTestTerminal starts "leader run" on a pseudo-terminal. Writing to the returned process's stdin
// simulates typing.
func atTestTerminal(t *testing.T, url string, args ...string) *process {
	t.Helper()
	return typeAtTerminal(t, url, exec.Command(os.Args[0], append([]string{"run"}, args...)...))
}

// typeAtTerminal is like atTestTerminal, but starts any program, such as a shell that runs leader.
func typeAtTerminal(t *testing.T, url string, cmd *exec.Cmd) *process {
	t.Helper()
	keyboard, screen := openTerminal(t)
	cmd.Env = append(os.Environ(), "TERM=xterm", "LEADER_STORE="+url)
	cmd.Stdin, cmd.Stdout = screen, screen
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	i := startCommand(t, cmd)
	i.stdin = keyboard
	_ = screen.Close()
	go func() { _, _ = keyboard.WriteTo(&i.stdout) }() // returns when the last process closes the terminal
	return i
}

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (keyboard, screen *os.File) {
	t.Helper()
	// The descriptor is nonblocking so that Close interrupts a Read.
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Skipf("pseudo-terminals are not available: %v", err)
	}
	keyboard = os.NewFile(uintptr(fd), "/dev/ptmx")
	must.Succeed(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	must.Succeed(t, err)
	screen, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must.Succeed(t, err)
	return keyboard, screen
}

func (p *process) types(text string) {
	p.t.Helper()
	_, err := p.stdin.Write([]byte(text))
	must.Succeed(p.t, err)
}

const (
	ctrlC = "\x03"
	ctrlZ = "\x1a"
)

func TestCommandOwnsTheTerminal(t *testing.T) {
	t.Parallel()
	i := atTestTerminal(t, redisWithoutQuarantine(t).URL(), "--restart", "--retry", "10ms", "--",
		"sh", "-c", `echo "ready"; read line; echo "read: $line"`)

	// The command owns the terminal in every term. Ctrl-Z must not suspend it, because the lease
	// would still be renewed while no work is done.
	for n := range 3 {
		await(t, "the command", func() bool { return strings.Count(i.stdout.String(), "ready") == n+1 })
		line := fmt.Sprintf("line %d", n)
		i.types(ctrlZ)
		i.types(line + "\n")
		i.awaitOutput("read: " + line)
	}
}

func TestCtrlCOrClosedTerminalStopsLeadersAndFollowers(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, test := range map[string]struct {
		leave  func(*process)
		signal syscall.Signal // the signal that the command receives
	}{
		"ctrl-C": {func(i *process) { i.types(ctrlC) }, syscall.SIGINT},
		"closed": {func(i *process) { _ = i.stdin.Close() }, syscall.SIGHUP},
	} {
		server := redisWithoutQuarantine(t)
		leader := atTestTerminal(t, server.URL(), "--restart", "--", "sh", "-c", `echo ready; exec sleep 1000`)
		leader.awaitOutput("ready")
		follower := atTestTerminal(t, server.URL(), "--", "echo", "never")
		follower.awaitFollowing()

		test.leave(follower)
		follower.expectStatus(0)
		test.leave(leader)
		leader.expectStatus(exit.Signalled + int(test.signal))
	}
}

func TestClosedTerminalStopsAJobThatRetriesItsLogin(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	server.SetError("WRONGPASS invalid username-password pair")
	job := typeAtTerminal(t, server.URL(), exec.Command(os.Args[0], "once", "--key", "invoices", "--per", "day", "--wait", "10m", "--", "true"))
	job.awaitLog(loginRefused)

	_ = job.stdin.Close()

	job.expectStatus(exit.Signalled + int(syscall.SIGHUP))
}

// A job that is interrupted by Ctrl-C is not done, even though only the command receives the
// signal.
func TestOnceThatIsInterruptedIsNotDone(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	i := typeAtTerminal(t, server.URL(), exec.Command(os.Args[0], "once", "--key", "invoices", "--per", "1h", "--", "sh", "-c", `echo ready; exec sleep 1000`))
	i.awaitOutput("ready")

	i.types(ctrlC)

	i.expectStatus(128 + 2)
	expectDone(t, server.URL(), false)
}

// A command must not be suspended for reading the terminal, because its lease would still be
// renewed.
func TestCommandThatReadsTheTerminalIsNotStopped(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	for name, test := range map[string]struct{ output, want string }{
		"in a pipeline that needs the terminal": {"| cat >&2", "read: \n"},
		"with output to a file":                 {`>"$1"; cat "$1" >&2`, "read: a line\n"},
	} {
		script := `"$0" run -q --key terminal -- sh -c 'read line; echo "read: $line"' ` + test.output
		i := typeAtTerminal(t, server.URL(), exec.Command("sh", "-c", script, os.Args[0], filepath.Join(t.TempDir(), "file")))
		i.types("a line\n")
		i.status()
		if got := i.stderr.String(); !strings.HasSuffix(got, test.want) {
			t.Errorf("%s: got output %q, want the suffix %q", name, got, test.want)
		}
	}
}

// docker kill -s HUP sends a plain SIGHUP to a container that has a terminal.
func TestPlainSIGHUPIsForwardedToTheCommand(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	i := atTestTerminal(t, redisWithoutQuarantine(t).URL(), "--", "sh", "-c", `trap "echo reloaded" HUP; echo ready; while :; do sleep 0.1; done`)
	i.awaitOutput("ready")

	i.signal(syscall.SIGHUP)

	i.awaitOutput("reloaded")
	if log := i.stderr.String(); strings.Contains(log, "stopping the command") {
		t.Error("leader is stopping the command, want SIGHUP only forwarded")
	}
}

// The shell dies, but the terminal stays open.
func TestDeadShellEndsAFollower(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	leader := startRun(t, server.URL(), "--", "sleep", "1000")
	leader.awaitLog("leading")
	shell := typeAtTerminal(t, server.URL(), exec.Command("sh", "-c", `"$0" run -- echo never; exit`, os.Args[0]))
	shell.awaitFollowing()

	_ = shell.cmd.Process.Kill()

	shell.status() // returns once the follower has exited and closed its output
}
