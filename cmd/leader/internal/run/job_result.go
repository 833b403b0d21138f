//go:build unix

package run

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/hooks"
)

// job is the work for the library's Once. It is done when the command has ended by itself, and has failed if
// the exit status isn't 0.
func (r *runner) job(ctx context.Context) error {
	if r.ran {
		r.sayUnnoted()
	}
	r.ran = false
	err := r.unable // the command isn't there
	if err == nil {
		err = r.work(ctx)
	}
	switch {
	case err != nil:
		return r.leave(err, left("it could not run here: "+err.Error()))
	case !r.ran:
		return leaderelection.ErrResigned // somebody else's turn
	case r.status == 0:
		return hooks.DoneError{}
	case r.status == r.flags.job.notHere:
		return r.leave(exit.With(r.status), left(fmt.Sprint("it could not run here: exit status ", r.status)))
	case r.wasStoppedWithLeader(ctx):
		return r.leave(exit.With(r.status), left(fmt.Sprint("stopped, exit status ", r.status)))
	case r.status == exit.Signalled+int(syscall.SIGKILL):
		return r.leave(exit.With(r.status), fmt.Errorf("%w, %w", hooks.ErrKilled, left(fmt.Sprint("exit status ", r.status))))
	default:
		return hooks.DoneError{Result: fmt.Errorf("exit status %d", r.status)}
	}
}

// sayUnnoted is for a command that has ended by itself, too late for its lease.
func (r *runner) sayUnnoted() {
	r.log.Warn("the job has run here, but the lease had ended before: that run is not noted, and doesn't count")
	r.output.AlwaysShow()
}

// leave leaves the job to others, and has leader end with err.
func (r *runner) leave(err, why error) error {
	r.unable = err
	r.done.Store(true)
	return why
}

// left is why a job is not done, as leader status shows it.
type left string

func (l left) Error() string { return string(l) }

func (left) Is(target error) bool { return target == leaderelection.ErrResigned }

// signalsApart is how much later than the command leader may get its signal, when all processes are stopped.
const signalsApart = 2 * time.Second

// wasStoppedWithLeader reports whether the command has ended since everything here is being stopped. Its status
// can't tell: a script that ends its own helpers has 143 too, and has done its work.
func (r *runner) wasStoppedWithLeader(term context.Context) bool {
	switch syscall.Signal(r.status - exit.Signalled) {
	case syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT:
		select {
		case <-term.Done():
		case <-time.After(signalsApart):
		}
	case syscall.SIGKILL:
	default: // the command's own fault, such as SIGSEGV
		return false
	}
	isStopped := func() bool { return r.endSignal.Load() != 0 }
	return isStopped() || isShuttingDown() || isStopped() // to ask takes time
}

// isShuttingDown asks systemd. It stops one unit after the other: the container that a job runs in may be
// stopped long before leader.
func isShuttingDown() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	ask := exec.CommandContext(ctx, "systemctl", "is-system-running")
	ask.Env, ask.WaitDelay = withoutWatchdog(os.Environ()), time.Second
	state, _ := ask.Output() // it fails for each state but "running", and where there is no systemd
	return strings.TrimSpace(string(state)) == "stopping"
}
