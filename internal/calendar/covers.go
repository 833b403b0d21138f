package calendar

import (
	"time"

	"example.com/leaderelection/contract"
)

// Covers reports whether run makes another run of job unnecessary at the store's time now.
//
// A calendar job is covered by a run that was requested in its period or later, and by the run for
// the same period in another time zone. A clock that is far off would then block the job for a long
// time or run it twice, so this test is used only if both clocks are plausible.
//
// Otherwise the run must have started within the last Per, or no more than Per before the
// candidate's first bid. The second condition keeps a candidate that waited for a long run from
// starting another as soon as that run completes.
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

// ClockFits reports whether job has a calendar period, and its candidate's clock is within one
// period of the store's time now. How long the call has been waiting makes no difference.
func ClockFits(job contract.Job, now time.Time) bool {
	return job.Period.Fits(now.Add(-job.Waited), job.Per)
}

// hasPlausiblePeriod reports whether a run's period can be trusted. A run that was requested long
// before it started has either waited or used a wrong clock. Only a runner that has checked its
// clock stores the period's name.
func hasPlausiblePeriod(run *contract.Run, per time.Duration) bool {
	return run.Period.Fits(run.Began, per) || run.Period.Name != "" && run.Period.Called.Before(run.Began)
}
