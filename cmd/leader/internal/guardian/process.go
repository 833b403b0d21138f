//go:build unix

package guardian

import (
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/leaderelection/internal/child"
)

// cleanUpPatience bounds the wait for what was killed to be gone. Only the kernel can
// hold a killed process back for longer (a hung disk), or a parent that has left the
// group and doesn't reap it: then it is a zombie, and harmless.
const cleanUpPatience = 2 * time.Second

const (
	statusUnknown   = 125 // of a process that could not be waited for; leader run's own failures have it too
	statusSignalled = 128 // plus n, of what signal n has killed
)

// process is one run of the command: a process, the process group that it leads, and
// all that they start.
type process struct {
	cmd    *exec.Cmd
	exited chan struct{}   // closed once the process itself has ended
	ended  <-chan struct{} // closed once it was reaped and nothing of it is left
	killed atomic.Bool     // with all that it has started
	frozen []*os.Process   // what freeze has stopped; belongs to the supervisor

	mu     sync.Mutex
	reaped bool // from now on the group's number may be somebody else's
}

// startProcess starts the command as the leader of a new process group. On Linux, that group dies with this process.
// What has left it falls to who adopts orphans.
func startProcess(c Command) (*process, error) {
	cmd := &exec.Cmd{
		Path: c.Path, Args: c.Args, Env: c.Env,
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, // the parent's own, no copies through a pipe
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true, Foreground: c.Foreground}, // the terminal is Ctty 0, the standard input
	}
	p := &process{cmd: cmd, exited: make(chan struct{})}
	restore := raiseScore()
	started, err := child.StartAnd(cmd, p.cleanUp)
	restore()
	if err != nil {
		return nil, err
	}
	takeAlong(p.pid())
	p.ended = started.Ended
	return p, nil
}

// cleanUp waits for the process to end, and then for the end of what it left behind:
// nothing of a term may outlive it (F31).
func (p *process) cleanUp() error {
	// Kill the rest of the group while the process is a zombie: once it is reaped,
	// the number of an empty group is free for processes that aren't ours.
	awaitExit(p.cmd)
	close(p.exited)
	for pause := time.Millisecond; !p.killed.Load() && len(leftBehind(p.pid())) > 0; pause = min(2*pause, 50*time.Millisecond) {
		time.Sleep(pause) // until the supervisor's patience is over
	}
	p.signal(syscall.SIGKILL)
	p.reap()

	await(p.pid(), nil)
	return nil
}

// await kills what is left below this process until there is nothing, or until it has
// waited for long enough: not by the clock alone, since it could have killed nothing yet
// when it was held up for that long.
func await(group int, spared map[int]bool) {
	pause, begun := 100*time.Microsecond, time.Now()
	for tries := 0; !nothingIsLeft(group, spared) && (tries < 50 || time.Since(begun) < cleanUpPatience); tries++ {
		killDescendants(spared)
		pause = min(2*pause, 10*time.Millisecond)
		time.Sleep(pause)
	}
}

func (p *process) reap() {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.cmd.Wait() // what it has to say is in p.cmd.ProcessState
	p.reaped = true
}

// kill kills the process, and all below it.
func (p *process) kill() {
	p.killed.Store(true)
	p.unfreeze(syscall.SIGKILL)
	p.signal(syscall.SIGKILL)
	killDescendants(nil)
}

// hasExited reports whether the process has ended, by itself or not.
func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return hasExited(p.cmd) // cleanUp may not have noticed yet
	}
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// signal sends sig to the whole group, unless the process has ended; and to the process,
// if that has left its group.
func (p *process) signal(sig syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reaped {
		return
	}
	_ = syscall.Kill(-p.pid(), sig) // fails where all have left or ended, or are another user's
	if group, err := syscall.Getpgid(p.pid()); err == nil && group != p.pid() {
		_ = syscall.Kill(p.pid(), sig)
	}
}

// status is the exit status as a shell would give it. Only after ended.
func (p *process) status() int {
	state := p.cmd.ProcessState
	if state == nil {
		return statusUnknown
	}
	if wait, ok := state.Sys().(syscall.WaitStatus); ok && wait.Signaled() {
		return statusSignalled + int(wait.Signal())
	}
	return state.ExitCode()
}
