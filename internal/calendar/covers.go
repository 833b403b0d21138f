package calendar

import (
	"time"

	"example.com/leaderelection/contract"
)

// Covers reports whether an earlier run makes it unnecessary to run job again. The now argument is
// the current time by the store's clock.
//
// For a job that is scheduled by the calendar, the earlier run counts if it was requested during or
// after the job's period, or if it was the run for the same period in another time zone. This test
// relies on the clocks of the candidate and of the instance that made the run. It is used only if
// both clocks are plausible, because a clock that is far off could block the job for a long time or
// make it run twice.
//
// In all other cases, the earlier run counts if it started after now minus job.Per, or after the
// time of the candidate's first request for the lease minus job.Per. The second condition keeps a
// candidate that has waited for a long run from starting another as soon as that run completes.
func Covers(run *contract.Run, job contract.Job, now time.Time) bool {
	if job.Per <= 0 || run == nil || run.Failed && job.RetryFailed {
		return false
	}
	if ClockFits(job, now) && hasPlausiblePeriod(run, job.Per) {
		return !run.Period.Called.Before(job.Period.From) || job.Period.Name != "" && run.Period.Name >= job.Period.Name
	}
	since := now.Add(-job.Per)
	if !job.Since.IsZero() && job.Since.Before(since) {
		since = job.Since
	}
	return run.Began.After(since)
}

// ClockFits reports whether job is scheduled by the calendar and the candidate's clock is
// plausible, that is, less than one period away from now, the store's current time. The time that
// the candidate has spent waiting (job.Waited) is not counted as a clock error.
func ClockFits(job contract.Job, now time.Time) bool {
	return job.Period.Fits(now.Add(-job.Waited), job.Per)
}

// hasPlausiblePeriod reports whether the period recorded in run can be trusted. Normally it can if
// the run was requested within one period of its start. If the run was requested earlier than that,
// the instance either waited for a long time or had a wrong clock. Period.Name distinguishes the
// two cases, because an instance stores the name only if its clock passed [ClockFits].
func hasPlausiblePeriod(run *contract.Run, per time.Duration) bool {
	return run.Period.Fits(run.Began, per) || run.Period.Name != "" && run.Period.Called.Before(run.Began)
}
