package leaderelection

import (
	"context"
	"errors"
	"log/slog"
	"time"
)

// This file logs and observes the end of a term. Like report.go, it changes no protocol state.

// reportTermEnd reports that this instance has stopped being the leader.
func (c *candidacy) reportTermEnd(t *term, cause *TermError) {
	event, level := Event{Kind: TermEnded, Term: t.granted.Term, Err: cause}, slog.LevelInfo
	more := c.style.describeEnd(t, &event)
	attrs := append([]slog.Attr{slog.Int64("term", t.granted.Term), slog.Any("cause", cause)}, more...)
	switch {
	case cause.isLoss() || cause.isStuck():
		level = slog.LevelWarn
	case c.style == tryStyle{} && cause.Err != nil && c.caller.Err() == nil:
		level = slog.LevelWarn // the history refers to the log, and no other message reports the failure
	case event.Run != nil:
		level = c.style.routineLevel()
	}
	c.observe(event)
	switch {
	case !errors.Is(cause, ErrLeaseExpired) || !c.inGroupOutage():
		c.log(level, "term ended", attrs...)
	case !c.outage.Active: // no failed renewal was logged, for example because the process was frozen
		c.logForGroup("expiry", level, "term ended", attrs...)
	}
}

// termEndLogTimeout is the longest time for which a blocked log handler can delay OnLoseLeadership.
const termEndLogTimeout = 10 * time.Millisecond

// flushTermEnd gives the log handler a moment to write why the term has ended, because an
// OnLoseLeadership callback may exit the program. It waits for at most a twentieth of the safety
// margin, because the work needs the margin to stop.
func (c *candidacy) flushTermEnd() {
	ctx, cancel := c.machine.WithTimeout(context.Background(), min(termEndLogTimeout, c.timing.Margin/20))
	defer cancel()
	c.logs.Flush(ctx)
}

// reportDraining notifies the observer that the callbacks or work of t are still running.
func (c *candidacy) reportDraining(t *term, isOverdue bool) {
	event := Event{Kind: Draining, Term: t.granted.Term, Elapsed: c.clock().Since(t.ended)}
	// The error would fail the readiness probe of a command, whose application may serve traffic.
	if isOverdue && !c.isCommand {
		event.Err = ErrDrainTimeout
	}
	c.observe(event)
}

// reportOverdue reports that the lease is kept beyond the drain timeout.
func (c *candidacy) reportOverdue(t *term) {
	c.log(slog.LevelError, "callbacks or work did not return in time; no other instance can lead until they return",
		slog.Int64("term", t.granted.Term), slog.Duration("timeout", c.drainTimeout))
	c.reportDraining(t, true)
}

// reportTimeout reports that the lease is given up at the drain timeout.
func (c *candidacy) reportTimeout(t *term) {
	c.log(slog.LevelError, "callbacks or work did not return in time; leaving the lease to expire",
		slog.Int64("term", t.granted.Term), slog.Duration("timeout", c.drainTimeout))
	c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: ErrDrainTimeout})
}

func (c *candidacy) reportLateLoss(t *term, lost *TermError) {
	c.log(slog.LevelWarn, "lease was lost while the work was still stopping",
		slog.Int64("term", t.granted.Term), slog.Any("cause", lost))
	c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: lost})
}

func (c *candidacy) reportStrayWork(t *term, err error) {
	c.log(slog.LevelWarn, "work of the callbacks may still be running; leaving the lease to expire", slog.Int64("term", t.granted.Term))
	c.observe(Event{Kind: ReleaseFailed, Term: t.granted.Term, Err: err})
}

func (c *candidacy) reportLateCallback(t *term) {
	c.log(slog.LevelError, "an OnBecomeLeader callback is still running after OnLoseLeadership, and nothing stops work that it starts now; "+
		"run the work and its setup in a goroutine, and make OnLoseLeadership wait for it",
		slog.Int64("term", t.granted.Term))
}

// logLateResult logs a result of canceled work that no call returns, unless it is exactly the
// context's error or cause. Any other error may also report a failure, such as that of a last flush,
// so isFailure decides only the level.
func (e *Election) logLateResult(t *term, err error) {
	_, isCause := err.(*TermError) //nolint:errorlint // a wrapper may add a failure
	switch {
	case err == nil, err == context.Canceled, isCause: //nolint:errorlint // likewise
	case isFailure(err):
		e.logLateError(slog.LevelWarn, t, err)
	default:
		e.logLateError(slog.LevelInfo, t, err)
	}
}

// logLateError logs an error of canceled work. The shards of a group often fail in the same way, so
// they log each text only once.
func (e *Election) logLateError(level slog.Level, t *term, err error) {
	e.logForGroup("late error: "+err.Error(), level, "work returned an error after its term had ended",
		slog.Int64("term", t.granted.Term), slog.Any("error", err))
}
