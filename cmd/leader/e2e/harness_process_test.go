//go:build unix

package e2e

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/cli"
	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
)

// nobodyListens is the URL of a Redis that isn't there.
const nobodyListens = "redis://127.0.0.1:1"

// testPatience bounds every wait. What a test waits for comes much sooner, but on a
// busy machine.
const testPatience = 40 * time.Second

// process is one leader process.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout output
	stderr output

	*child.Process // a test binary that is killed leaves none behind, which would take part in later tests' elections
}

// start starts "leader" with the arguments, and these variables beside those of this process.
func start(t *testing.T, env []string, args ...string) *process {
	t.Helper()
	return startProgram(t, os.Args[0], env, args...)
}

// startOn is start for the store at url.
func startOn(t *testing.T, url string, args ...string) *process {
	t.Helper()
	return start(t, []string{"LEADER_STORE=" + url}, args...)
}

// startProgram is start of a leader that may be another version.
func startProgram(t *testing.T, program string, env []string, args ...string) *process {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), env...)
	return startCommand(t, cmd)
}

// startCommand starts what is leader, or a shell that starts it. It is killed at the end of the test,
// and its standard input ends, so that witnesses end too.
func startCommand(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	i := &process{t: t, cmd: cmd}
	if cmd.Stdin == nil {
		cmd.Stdout = &i.stdout
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // as a shell starts it
		i.stdin, _ = cmd.StdinPipe()
	}
	if cmd.Stderr == nil {
		cmd.Stderr = &i.stderr
	}
	cmd.WaitDelay = testPatience / 2
	var err error
	i.Process, err = child.Start(cmd)
	must.Succeed(t, err)
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = i.stdin.Close()
		<-i.Ended
		if t.Failed() {
			t.Logf("%v printed:\n%s%s", cmd.Args, i.stdout.String(), i.stderr.String())
		}
	})
	return i
}

// answer is what a command has printed that answers and ends.
type answer struct {
	status         int
	stdout, stderr string
}

// call runs a command in this process, which takes less time than to start one. It is for commands that
// answer and end, and read no variables.
func call(args ...string) answer {
	app := cli.New()
	var stdout, stderr output
	app.SetOut(&stdout)
	app.SetErr(&stderr)
	app.SetArgs(args)
	status := app.Main()
	return answer{status, stdout.String(), stderr.String()}
}

// callOn is call for the store at url.
func callOn(url string, args ...string) answer { return call(append(args, "--store", url)...) }

// startRun starts "leader run" for the store at url.
func startRun(t *testing.T, url string, args ...string) *process {
	t.Helper()
	return startOn(t, url, append([]string{"run"}, args...)...)
}

// status waits for the process to exit, and for its output to be complete: until
// everybody who could write to it is gone.
func (i *process) status() int {
	i.t.Helper()
	return i.statusWithin(testPatience)
}

func (i *process) statusWithin(patience time.Duration) int {
	i.t.Helper()
	select {
	case <-i.Ended:
	case <-time.After(patience):
		i.t.Fatalf("%v has not exited", i.cmd.Args)
	}
	if errors.Is(i.Err, exec.ErrWaitDelay) {
		i.t.Errorf("%v has exited, and left a process behind that could still print", i.cmd.Args)
	}
	return i.cmd.ProcessState.ExitCode()
}

// expectStatus waits as status does.
func (i *process) expectStatus(want int) {
	i.t.Helper()
	if got := i.status(); got != want {
		i.t.Errorf("%v: exit status %d, want %d", i.cmd.Args[1:], got, want)
	}
}

// expect is expectStatus for one that has printed exactly that, and has logged these words.
func (i *process) expect(status int, printed string, logged ...string) {
	i.t.Helper()
	i.expectStatus(status)
	if got := i.stdout.String(); got != printed {
		i.t.Errorf("%v: printed %q, want %q", i.cmd.Args[1:], got, printed)
	}
	expectIn(i.t, i.stderr.String(), logged...)
}

func (i *process) signal(sig syscall.Signal) {
	i.t.Helper()
	if err := i.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		i.t.Fatalf("send %v: %v", sig, err)
	}
}

// endAtOnce ends it with a command that is stubborn: a second signal kills that.
func (i *process) endAtOnce() {
	for range 200 {
		i.signal(syscall.SIGTERM)
		select {
		case <-i.Ended:
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (i *process) awaitOutput(text string) {
	i.t.Helper()
	await(i.t, "the output "+text, func() bool { return strings.Contains(i.stdout.String(), text) })
}

func (i *process) awaitLog(text string) {
	i.t.Helper()
	await(i.t, "the log line "+text, func() bool { return strings.Contains(i.stderr.String(), text) })
}

// awaitFollowing waits until it knows who leads. Each version says that by a text of its own.
func (i *process) awaitFollowing() {
	i.t.Helper()
	i.awaitLog(" leader=")
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testPatience); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// expectIn fails the test for each of the parts that the text lacks.
func expectIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in\n%s", part, text)
		}
	}
}

// attempts does again, up to twice, what a busy machine may have spoilt.
func attempts(do func() (good bool)) {
	for range 3 {
		if do() {
			return
		}
	}
}

// write writes a file below a folder, and returns its path.
func write(t *testing.T, dir, name, text string, mode os.FileMode) string {
	t.Helper()
	file := filepath.Join(dir, name)
	err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), mode), os.Chmod(file, mode)) // whatever the umask
	must.Succeed(t, err)
	return file
}

// output collects what a process prints.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// settledRedis is an embedded Redis that has been up for so long that it cannot
// have forgotten a lease: the first election on it is won at once.
func settledRedis(t *testing.T) *redistest.Mini {
	t.Helper()
	return redistest.StartMini(t, fakeredis.WithUptime(24*time.Hour))
}
