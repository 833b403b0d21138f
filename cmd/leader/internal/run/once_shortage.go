//go:build unix

package run

import (
	"cmp"
	"time"

	"example.com/leaderelection/cmd/leader/internal/guardian"
	"example.com/leaderelection/internal/hooks"
)

// shortage limits how long a job is retried while this machine lacks the processes or the memory to
// start it. Such an attempt has run nothing, so a retry is safe, and no other machine may have the
// job.
type shortage struct {
	since time.Time // of the first failure since the command last ran, or zero
}

// allowsRetry takes the results of [runner.runTerm], and reports whether the job's start has failed
// in a shortage that has lasted for less time than the job would wait for its store.
func (s *shortage) allowsRetry(end ending, err error, flags *runOptions) bool {
	if end.hasRun() {
		s.since = time.Time{}
	}
	if shortageIn(end, err) == nil {
		return false
	}
	if s.since.IsZero() {
		s.since = time.Now()
	}
	return time.Since(s.since) < flags.job.outageTimeout(flags.wait, flags.Config().LockTTL)
}

// shortageIn takes the results of [runner.runTerm], and returns the error that shows a shortage, or nil.
func shortageIn(end ending, err error) error {
	// If both are set, startErr concerns the command, and err only the guardian for the next term.
	if cause := cmp.Or(end.startErr, err); guardian.IsShortage(cause) {
		return cause
	}
	return nil
}

// shortageError is an incompleteError that also matches [hooks.ErrShortage].
type shortageError struct{ incompleteError }

func (shortageError) Unwrap() error { return hooks.ErrShortage }
