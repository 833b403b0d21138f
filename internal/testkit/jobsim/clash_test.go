package jobsim

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// refusalText is in the error and in the log message of a run that is refused.
const refusalText = "already run under another schedule"

// scheduledTime is a time of one timetable.
type scheduledTime struct {
	timetable *timetable
	at        time.Time
}

// interval returns the time to the previous or the next scheduled time, whichever is nearer.
func (s scheduledTime) interval() time.Duration {
	return min(s.timetable.next(s.at).Sub(s.at), s.at.Sub(s.timetable.latest(s.at.Add(-1))))
}

func (s scheduledTime) isDailyOrRarer() bool { return s.interval() >= 22*time.Hour }

func (s scheduledTime) date() string { return s.at.In(s.timetable.zone).Format(time.DateOnly) }

// refuses reports whether the documented rule refuses a run for own after the last run was made for s.
func (s scheduledTime) refuses(own scheduledTime) bool {
	switch {
	case !own.at.After(s.at) || !own.at.Before(s.timetable.next(s.at)):
		return false
	case own.isDailyOrRarer() && own.date() != s.date():
		return false
	case own.isDailyOrRarer() && s.isDailyOrRarer():
		return true
	default:
		return own.at.Sub(s.at) < min(s.interval(), own.interval())/2
	}
}

func (a *attempt) refuses(p *process, due time.Time) bool {
	return scheduledTime{a.process.timetable, a.due}.refuses(scheduledTime{p.timetable, due})
}

// mayBeRefused reports whether the store may have a last run that refuses p's run for due.
func (o *oracle) mayBeRefused(p *process, due time.Time) bool {
	mayBeGivenUp := false // the failed run after the last start can be for the time of an earlier start
	for _, a := range slices.Backward(o.attempts) {
		mayBeGivenUp = mayBeGivenUp || (a.mayBeLast && !o.retriesFailed)
		mayBeStored := mayBeGivenUp || (a.completed && !o.isRetried(a))
		if mayBeStored && a.refuses(p, due) {
			return true
		}
	}
	return false
}

// isRefused reports whether the store's last run certainly refuses p's run for due.
func (o *oracle) isRefused(p *process, due time.Time) bool {
	for _, a := range slices.Backward(o.attempts) {
		if a.mayBeLast && (!a.completed || a.isGivenUp) { // the time of the failed run is uncertain
			return false
		}
		if a.completed {
			return a.isRecorded && !o.isRetried(a) && a.requestedUntil.Before(due) && a.refuses(p, due)
		}
	}
	return false
}

// reportsRefusal checks that p had a reason to report that its run was refused.
func (o *oracle) reportsRefusal(p *process) {
	o.mu.Lock()
	defer o.mu.Unlock()
	due := p.timetable.latest(time.Now())
	o.event("the run of %s for %v is refused", p.name, due.UTC())
	o.seen["refusals"]++
	if !o.mayBeRefused(p, due) {
		o.fail("only a run just after that of another schedule is refused", "%s reports a refusal for %v", p.name, due)
	}
	o.allowForPostponement(p)
	o.lastRefusal = scheduledTime{p.timetable, due}
	if m := o.members[p]; m != nil {
		m.refused = due
	}
}

// refusalLog is a log handler that passes the refusals of a process to its oracle.
type refusalLog struct {
	slog.Handler
	process *process
}

func (refusalLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelError }

func (l refusalLog) WithAttrs([]slog.Attr) slog.Handler { return l }

func (l refusalLog) Handle(_ context.Context, record slog.Record) error {
	if strings.Contains(record.Message, refusalText) {
		l.process.oracle.reportsRefusal(l.process)
	}
	return nil
}
