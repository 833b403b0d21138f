//go:build unix

package run

import (
	"fmt"
	"syscall"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
)

// When a machine shuts down during a job, another machine usually completes the job. The errors in
// this file say so. Without them, [explainSilentFailure] would report in cron's mail that the job
// did not succeed, and the job's owner might start the job once more.

// stoppedError returns the error that this process exits with if sig has stopped it while it was
// running the job or waiting.
func (o *runOptions) stoppedError(sig syscall.Signal) error {
	return o.unfinishedError(exit.Signalled+int(sig), fmt.Sprintf("stopped by a signal (%v)", sig))
}

// abandonedError returns the error that this process exits with if it has abandoned the job, that
// is, has left the election without completing the job. A command that was killed outside a
// shutdown, as for lack of memory, is still reported as a failure.
func (j *job) abandonedError(run leaderelection.Run) error {
	// If this instance has recorded a run in the store, this was the last attempt, and the job has
	// failed.
	hasFailed := run.Here && !run.Unnoted
	if j.result.kind != jobFailedInShutdown || hasFailed {
		return j.result.exitError()
	}
	cause := fmt.Sprintf("the command was interrupted (exit status %d)", j.result.status)
	return j.flags.unfinishedError(j.result.status, cause)
}

// unfinishedError returns the error for a run whose outcome this process does not know. It has a
// message only if the output is buffered, which means that it is read later, as in cron's mail.
func (o *runOptions) unfinishedError(status int, cause string) error {
	if !o.output.IsBuffered() {
		return exit.With(status)
	}
	const advice = "the job may be incomplete, or another machine may have taken it over, " +
		"so check its status before you start it again"
	return &exit.Error{Status: status, Err: fmt.Errorf("%s; %s", cause, advice)}
}
