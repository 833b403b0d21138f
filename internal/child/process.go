// Package child starts processes that die with their parent, even if the parent is killed and
// cannot clean up. It is used for the command that a guardian supervises, for candidate processes
// and for test servers.
package child

import (
	"os"
	"os/exec"
	"runtime"
)

// Process is a child process that is running or has exited.
type Process struct {
	*os.Process
	Ended <-chan struct{} // closed when the process has exited
	Err   error           // the result of waiting for the process; valid once Ended is closed
}

// Start starts command and waits for it in the background.
func Start(command *exec.Cmd) (*Process, error) { return StartWithWait(command, command.Wait) }

// StartWithWait is like [Start], but calls wait instead of command.Wait.
//
// The OS thread that starts the process is reserved until wait returns. On Linux the child is
// killed when that thread exits, and the Go runtime can otherwise terminate threads at any time.
func StartWithWait(command *exec.Cmd, wait func() error) (*Process, error) {
	killWithParentThread(command)
	started, ended := make(chan error), make(chan struct{})
	process := &Process{Ended: ended}
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(ended)
		err := command.Start()
		started <- err
		if err == nil {
			process.Err = wait()
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	process.Process = command.Process
	return process, nil
}

// Kill kills the process, as a crash would, and waits until it has exited. It does nothing if p is
// nil or has already exited.
func (p *Process) Kill() {
	if p != nil {
		_ = p.Process.Kill() // fails if the process has already exited
		<-p.Ended
	}
}

// HasEnded reports whether the process has exited.
func (p *Process) HasEnded() bool {
	select {
	case <-p.Ended:
		return true
	default:
		return false
	}
}
