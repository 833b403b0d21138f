package register

import (
	"time"

	"example.com/leaderelection/contract"
)

// hasDone reports whether a job needs no other run: one has begun within its Per, or since
// its candidate first asked less that. Who has waited for a long run must not begin another
// as soon as it is done.
//
// A job of the calendar needs none if one was asked for in its period, or since. A clock that is far off
// would then stop the job for long, or have it run twice: so that takes two periods that fit the server's clock.
//
// A run is noted by the release of its own lease. So whoever dies in the middle has not done
// it, nor has who lost the lease.
func (e Entry) hasDone(job contract.Job) bool {
	if job.Per <= 0 || e.Run == nil || e.Run.Failed && job.RetryFailed {
		return false
	}
	if job.Period.Fits(e.Now, job.Per) && e.Run.Period.Fits(e.Run.Began, job.Per) {
		return !e.Run.Period.Called.Before(job.Period.From)
	}
	since := e.Now.Add(-job.Per)
	if !job.Since.IsZero() && job.Since.Before(since) {
		since = job.Since
	}
	return e.Run.Began.After(since)
}

// keepRun writes what a run needs to count for as long as it was meant to, and no longer: the
// server's clock may have gone back since (F39).
func (e Entry) keepRun() *Change {
	ahead := e.Run.Began.Sub(e.Now)
	if ahead <= time.Second {
		return nil
	}
	c, moved := e.change(), *e.Run
	moved.Began, moved.Ended = moved.Began.Add(-ahead), moved.Ended.Add(-ahead)
	c.Run = &moved
	return c
}

// runOf is the one that was done under a lease.
func runOf(l contract.Lease, now time.Time, how contract.Outcome) *contract.Run {
	return &contract.Run{
		Term: l.Term, InstanceID: l.ID, Hostname: l.Hostname, Began: l.Since, Ended: now, Failed: how.Failed, Result: how.Result,
		Per: how.Per, Period: how.Period, Killed: how.Killed,
	}
}

// note keeps a run for longer than it counts: people see then for how long the job has not been done.
func (c *Change) note(run *contract.Run, undone bool) {
	c.Keep = min(4*run.Per+30*24*time.Hour, longestKept)
	if undone {
		c.Undone = run // the job is still to be done: who bids for it looks at Run
		return
	}
	c.Run, c.Undone = run, nil
}

const longestKept = 20 * 365 * 24 * time.Hour

// maxBrief is how often the rest after a term that ended at once is doubled.
const maxBrief = 6

// rest keeps work that ends at once from being begun in a loop by one candidate after the
// other. It is a pause like any: people see it, and may end it. brief is how many terms before
// have ended at once.
func (c *Change) rest(now time.Time, least time.Duration, brief int) {
	c.Brief = brief + 1
	if !c.isPausedAt(now) {
		until := now.Add(least << min(brief, maxBrief))
		c.Pause = &contract.Pause{By: c.Holder + ", whose work ended at once", Since: now, Until: until}
	}
}
