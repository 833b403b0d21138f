//go:build unix

package run

import (
	"cmp"
	"context"
	"fmt"
	"syscall"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/guardian"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/publictext"
)

// jobResult is the result of one attempt to run the job on this instance.
type jobResult struct {
	kind   resultKind
	status int   // the command's exit status, if the command finished
	err    error // the reason for jobCannotRun, or a shortageError with jobUnfinished
}

type resultKind int

const (
	// The command did not start, or was stopped, in which case its exit status does not matter. This
	// instance tries again unless it is leaving.
	jobUnfinished resultKind = iota

	// The job has run for this period, and has failed unless the status is 0.
	jobDone

	// In the remaining cases, the job is not done, and this instance abandons it to the others.
	jobCannotRun // for example, because the command is missing
	// jobDeclined means that the command exited with the --not-here status, which asks another
	// machine to run the job.
	jobDeclined
	jobFailedInShutdown // the shutdown may have caused the failure
	jobKilled           // for example, for lack of memory; Once allows one more attempt
)

// classify returns the result of a job whose command has ended. notHere is the exit status with
// which the job asks to be run on another machine (--not-here), or 0.
func classify(end ending, interrupted interruption, notHere int) jobResult {
	if end.kind != finished || interrupted == stoppedBySignal {
		return jobResult{kind: jobUnfinished}
	}
	result := jobResult{status: end.status}
	switch {
	case end.status == 0:
		result.kind = jobDone
	case end.status == notHere:
		result.kind = jobDeclined
	case interrupted == failedInShutdown:
		result.kind = jobFailedInShutdown
	case end.status == killedStatus:
		result.kind = jobKilled
	default:
		result.kind = jobDone
	}
	return result
}

func cannotRun(err error) jobResult { return jobResult{kind: jobCannotRun, err: err} }

func (r jobResult) isAbandoned() bool { return r.kind != jobUnfinished && r.kind != jobDone }

// workError returns the error from which Once records the attempt. A [hooks.DoneError] completes
// the job. Any other error means that the job still has to run, and the error's text is recorded as
// the reason. However, if the term has already ended, Once records the term's own reason, such as
// "stopped" after a signal.
func (r jobResult) workError() error {
	status := fmt.Sprint("exit status ", r.status)
	switch r.kind {
	case jobDone:
		if r.status == 0 {
			return hooks.DoneError{}
		}
		return hooks.DoneError{Result: publictext.Error(status)}
	case jobCannotRun:
		// The error quotes the command's name, which can be a whole command line with a password.
		return incompleteError("it could not run here: " + publictext.Of(r.err))
	case jobDeclined:
		return incompleteError("it could not run here: " + status)
	case jobFailedInShutdown:
		return incompleteError("stopped, " + status)
	case jobKilled:
		return killedError{incompleteError("killed, " + status)}
	default:
		return cmp.Or(r.err, leaderelection.ErrResigned)
	}
}

// exitError returns the error that this process exits with if the job is done or abandoned. For an
// unfinished job, see [job.campaign].
func (r jobResult) exitError() error { return cmp.Or(r.err, exit.With(r.status)) }

// incompleteError is the reason why a job is not done, as "leader status" shows it. It matches
// [leaderelection.ErrResigned].
type incompleteError string

func (e incompleteError) Error() string { return string(e) }

// Public implements the interface of package publictext.
func (e incompleteError) Public() string { return string(e) }

func (incompleteError) Is(target error) bool { return target == leaderelection.ErrResigned }

// killedError is an incompleteError that also matches [hooks.ErrKilled].
type killedError struct{ incompleteError }

func (killedError) Unwrap() error { return hooks.ErrKilled }

// interruption is the reason why a job does not count as done, even though its command exited
// before this process asked the command to stop. The exit status alone cannot show that: a job can
// handle SIGTERM and exit with 0, and a script that finishes its work and then sends SIGTERM to its
// helpers can exit with 143.
type interruption int

const (
	notInterrupted   interruption = iota
	stoppedBySignal               // the job was signaled together with this process
	failedInShutdown              // the job failed while this process or the machine was being stopped
)

// interruptionOf determines whether the job was interrupted. It is called when the job's main
// process exits, so that a shutdown that starts during the wait for the processes that the job has
// left running does not cause a finished job to be repeated.
func (j *job) interruptionOf(term context.Context, exited *guardian.Exit) interruption {
	switch {
	case exited == nil: // the guardian stopped the job, or died
		return notInterrupted
	case exited.Signaled && j.awaitStopSignal(term):
		return stoppedBySignal
	case exited.Status == 0, exited.Status == j.flags.job.notHere: // a shutdown would not change the result
		return notInterrupted
	case j.isShutdownFailure(term, exited.Status):
		return failedInShutdown
	default:
		return notInterrupted
	}
}

// isShutdownFailure reports whether a job may have failed with status because this process or the
// machine is being stopped.
func (j *job) isShutdownFailure(term context.Context, status int) bool {
	// isShuttingDown runs systemctl, which can be slow. So isSignaled is checked again afterward,
	// in case this process has received a signal in the meantime.
	switch syscall.Signal(status - exit.Signalled) {
	case syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, j.flags.signals.stop:
		return j.awaitStopSignal(term) || isShuttingDown() || j.stopper.isSignaled()
	case syscall.SIGKILL:
		return j.stopper.isSignaled() || isShuttingDown() || j.stopper.isSignaled()
	default:
		return isShuttingDown()
	}
}
