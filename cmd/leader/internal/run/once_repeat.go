//go:build unix

package run

import (
	"cmp"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/internal/calendar"
)

// A job that loses its lease is stopped and repeated. If the repeat succeeds, every machine exits
// with 0, although part of the work was done twice. This file reports that to the job's owner.

// reportInterruption ends the output by saying that an attempt was interrupted, and what became of
// the run. The output would otherwise end with the store's errors, which could lead the job's owner
// to start the job once more. The run argument is the completed run that Election.Once returned, or
// zero if no run is known to have completed.
func (j *job) reportInterruption(run leaderelection.Run) {
	const interrupted = "the job was interrupted on this machine"
	log := j.output.FinalLog().With("election", j.flags.Config().RedisKeyName)
	host := cmp.Or(run.Hostname, run.InstanceID)
	switch {
	case run.Term == 0:
		log.Warn(interrupted+" and may be incomplete, but another machine may repeat it; check its status before you start it again",
			"check", settings.Qualify(j.flags.cmd, "leader status"))
	case j.flags.job.isLaterRun(run):
		log.Warn(interrupted+", and only a later run is known to have finished; this run may be incomplete", "host", host)
	case run.Failed:
		log.Warn(interrupted+", and another attempt failed; check for duplicated work", "host", host)
	default:
		log.Warn(interrupted+", but another attempt succeeded; don't start it again, and check for duplicated work", "host", host)
	}
	j.output.AlwaysShow()
}

// isSuccessfulRepeat reports whether run has completed the work that was interrupted here.
func (j *job) isSuccessfulRepeat(run leaderelection.Run) bool {
	return j.wasCutShort && !run.Failed && !j.flags.job.isLaterRun(run)
}

// isLaterRun reports whether run seems to belong to a later period than the one that this process
// was started for. Election.Once stops waiting when such a run completes, although that run may not
// have done the work of this process's period.
//
// The period of a run is certain only if the run has recorded when the next run is due. For other
// runs, it is inferred from the start time. A very late repeat of the interrupted run then counts
// as a later run. That errs on the safe side, because the warning says that the interrupted run may
// be incomplete.
func (o jobOptions) isLaterRun(run leaderelection.Run) bool {
	own := o.current().Period
	switch {
	case run.Here:
		// This process ran the job for its own period, however long it had to wait.
		return false
	case o.schedule == nil:
		return run.Began.Sub(o.requested) >= o.per
	case !run.NextDue.IsZero() && !own.Next.IsZero():
		return run.NextDue.After(own.Next)
	default:
		other, _ := calendar.JobAt(o.schedule, run.Began.In(time.Local)) // validated by completePeriod
		return other.Period.From.After(own.From)
	}
}
