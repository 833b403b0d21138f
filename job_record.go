package leaderelection

import (
	"context"
	"log/slog"
	"math"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/wakeup"
)

// recordTTLs is for how many LockTTLs a runner tries to record a finished job. That outlasts a
// restart or failover of the store.
const recordTTLs = 6

// recordRun releases the lease of a finished job, which also records the completed run in the
// store.
//
// It keeps retrying even after the lease has expired, because a job whose run is not recorded will
// run again, and the store accepts a late record as long as no other instance has started the job.
// If ctx is canceled, recordRun retries only for the rest of the lease or for the normal release
// timeout, whichever is longer.
func (c *candidacy) recordRun(ctx context.Context, t *term) {
	start, held := c.clock(), t.lease
	end := contract.End{Reason: t.cause().Reason, Drained: start.since(t.ended), Done: c.job.outcome}
	whenCanceled := max(held.remaining(start), c.timing.releaseTimeout(c.timing.ttl, c.latency))
	timeLeft := func() time.Duration {
		if ctx.Err() != nil {
			return whenCanceled - c.clock().since(start)
		}
		return recordTTLs*min(c.timing.ttl, math.MaxInt64/recordTTLs) - c.clock().since(start)
	}
	record := func(ctx context.Context) (contract.State, error) {
		if err := c.store.Release(ctx, t.granted, end); err != nil || held.isValidAt(c.clock()) {
			return contract.State{Run: &contract.Run{Term: t.granted.Term}}, err
		}
		return c.store.Read(ctx, c.candidate) // Release also succeeds if it came too late
	}
	state, err := c.retry(record, timeLeft, c.timing.recordRetry(), func(err error) {
		if c.outage.record(err, true, c.clock()) {
			c.log(slog.LevelWarn, "cannot record the finished job; retrying", slog.Int64("term", t.granted.Term), slog.Any("error", err))
		}
	})
	if err == nil && (state.Run == nil || state.Run.Term != t.granted.Term) {
		err = ErrDeposed
	}
	if err != nil {
		c.unrecorded = &unrecordedRun{run: c.job.run, outcome: *c.job.outcome, started: time.Unix(0, t.sent.wall)}
		c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: err})
		return
	}
	c.job.run.Unnoted = false
	c.released(t, start)
}

// yieldToRunner delays a request for a job's lease after a store outage. During the outage, another
// instance may have finished the job and lost its lease without being able to record the run. So if
// the store is responding again, yieldToRunner sleeps to give that instance time to record the run
// first.
func (c *candidacy) yieldToRunner(ctx context.Context) error {
	if _, err := c.store.Read(ctx, c.candidate); err != nil {
		return err
	}
	return wakeup.Sleep(ctx, c.machine, c.timing.recordHeadStart())
}

// unrecordedRun is a run that this instance finished but could not record. The instance remembers
// it, so that later calls of Once do not repeat it.
type unrecordedRun struct {
	run     Run
	outcome contract.Outcome
	started time.Time // on this machine's clock
}

// covers reports whether the unrecorded run u makes it unnecessary to run job again. The now
// argument is the current time by this machine's clock.
func (u *unrecordedRun) covers(job contract.Job, now time.Time) bool {
	return u != nil && calendar.Covers(&contract.Run{Began: u.started, Failed: u.outcome.Failed, Period: u.outcome.Period}, job, now)
}
