package contract

import (
	"cmp"
	"time"
)

// Job.Per is half of the time between two runs. The next run is overdue if it is late by a tenth of that time,
// and ten minutes more: a run that has just ended may not be known yet. A run may take three quarters of the
// time. The alert JobNotDone in deploy/prometheus says the same: a test compares them.
const (
	overdueAfter = 2.2       // times Job.Per since the last run began
	runsFor      = 3.5 - 2.2 // so much longer while somebody leads
	overdueLeast = 10 * time.Minute
)

// LastRun returns the latest run of a job, nil if there was none. One that could not begin has failed, unless
// the job was done since, or somebody is at it.
func (s State) LastRun() *Run {
	if s.Undone != nil && s.Leader == nil && (s.Run == nil || s.Undone.Term > s.Run.Term) {
		return s.Undone
	}
	return s.Run
}

// Overdue returns from when on the next run of a job is overdue. It is zero if there was no run, or if nobody
// knows any more how often the job is due.
func (i Inspection) Overdue() time.Time {
	last := i.LastRun()
	if last == nil {
		return time.Time{}
	}
	per := float64(i.perOf(last))
	after := cmp.Or(i.OverdueAfter, time.Duration(overdueAfter*per))
	if after == 0 {
		return time.Time{}
	}
	if next := last.Period.Next; i.OverdueAfter == 0 && !next.IsZero() && last.Period.Fits(last.Began, last.Per) {
		after += next.Sub(last.Began) - 2*last.Per // it is known when the next run is due
	}
	if i.Leader != nil {
		after += time.Duration(runsFor * per)
	}
	return last.Began.Add(after + overdueLeast)
}

// IsOverdue reports whether the next run of a job should have begun by now, or ended.
func (i Inspection) IsOverdue() bool {
	since := i.Overdue()
	return !since.IsZero() && i.Now.After(since)
}

// perOf is Job.Per of a run. Where an instance of v0.1.0 has noted it, the history may know.
func (i Inspection) perOf(run *Run) time.Duration {
	if run.Per > 0 {
		return run.Per
	}
	for _, t := range i.Terms {
		if t.Done != nil {
			return t.Done.Per
		}
	}
	return 0
}
