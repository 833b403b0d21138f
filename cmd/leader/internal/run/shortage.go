//go:build unix

package run

import (
	"cmp"
	"context"
	"time"

	"example.com/leaderelection/cmd/leader/internal/guardian"
)

// shortage limits how long a job is retried while this machine lacks the processes or the memory to
// start it. Such an attempt has run nothing, so a retry is safe, and no other machine may have the
// job.
type shortage struct {
	since    time.Time // of the first failure since the command last ran, or zero
	failures int       // since then
}

// allowsRetry takes the results of [runner.runTerm], and reports whether the job's start has failed
// in a shortage that has lasted for less time than the job would wait for its store.
func (s *shortage) allowsRetry(end ending, err error, flags *runOptions) bool {
	if end.hasRun() {
		*s = shortage{}
	}
	// If both are set, startErr concerns the command, and err only the guardian for the next term.
	if !guardian.IsShortage(cmp.Or(end.startErr, err)) {
		return false
	}
	s.failures++
	if s.failures == 1 {
		s.since = time.Now()
	}
	return time.Since(s.since) < flags.job.outageTimeout(flags.wait, flags.Config().LockTTL)
}

// awaitRetry keeps the term for a moment after a start has failed. A term that ends at once makes the
// store delay the next one, for longer each time, and that would block healthy machines too.
// The first term does end at once, because machines with --no-wait wait only briefly for their turn.
func (s *shortage) awaitRetry(ctx context.Context, flags *runOptions) {
	if s.failures == 1 {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(flags.Config().RetryInterval):
	}
}
