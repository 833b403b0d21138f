//go:build unix

package run

import (
	"cmp"
	"fmt"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/calendar"
)

// Most machines skip the job every night, so a skip is normally not worth a mail from cron. This
// file decides when a skipped run may have been due, and explains why it was skipped.

const (
	// maxStartSkew is how far apart machines can start the same scheduled run.
	maxStartSkew = 5 * time.Minute

	// If leader is started at most maxEarlyStart before the job is due, the start was probably
	// meant for the upcoming period, so skipping the job needs an explanation. The limit is less
	// than a minute, so that a crontab that starts leader every minute does not trigger that
	// explanation.
	maxEarlyStart = 50 * time.Second

	// maxSchedule is the longest --per for which a job is assumed to be recurring. A longer
	// duration marks a one-time job, such as a migration, which every later start is meant to skip.
	maxSchedule = 31 * 24 * time.Hour
)

// reportDone prints which instance has already run the job.
func (j *job) reportDone(run leaderelection.Run) {
	hint := ""
	if (j.atTerminal || j.flags.job.schedule != nil || run.Failed) && !j.isSuccessfulRepeat(run) {
		lock := settings.Qualify(j.flags.cmd, "leader lock --key "+text.Argument(j.flags.Config().RedisKeyName))
		hint = j.flags.job.rerunHint(run, lock, j.template.Args)
	}
	who := report.DoneBy(cmp.Or(run.Hostname, run.InstanceID), run)
	why := j.flags.job.whySkipped(run.Began)
	if run.Failed && j.flags.Quiet() && why == "" { // the exit status needs a reason
		_, _ = fmt.Fprintf(j.output.Stderr(), "skipping %s, because its run has failed: %s", text.Printable(j.flags.Config().RedisKeyName), who)
		return
	}
	j.reportSkip(who, why, hint)
}

// reportSkip prints that this instance skipped the job. The message has three parts: which instance
// ran or is running the job (who), an optional explanation (why), and an optional hint. An
// explanation means that the skipped run may have been due, so a message that has one is printed
// even with --quiet or --output-on-failure.
//
// Errors from printing (to a full disk, for example) are ignored. The exit status must still report
// that the job is done, so that a shell line such as "leader once ... && ./next-step" continues.
func (j *job) reportSkip(who, why, hint string) {
	if j.flags.Quiet() && why == "" {
		return
	}
	out := j.out
	if j.flags.Quiet() || j.output.IsBuffered() { // standard output may bypass the buffer
		out = j.output.Stderr()
	}
	if why != "" || j.atTerminal {
		j.output.AlwaysShow()
	}
	_, _ = fmt.Fprint(out, who, why, hint)
}

// rerunHint returns advice on how to run the job again with the command line leaderLock. It omits
// the command's arguments, because they can contain secrets and the advice may end up in a log.
func (o jobOptions) rerunHint(run leaderelection.Run, leaderLock string, command []string) string {
	if run.Failed {
		return "To run it again, put --retry-failed directly after \"leader once\".\n"
	}
	line := leaderLock + " -- " + text.Argument(command[0])
	if len(command) > 1 {
		line += " …"
	}
	if o.schedule != nil { // "leader lock" has no schedule, so it cannot set the variable
		due := calendar.DueOf(o.schedule, o.current(), time.Local)
		line = dueEntry(due) + " " + line
	}
	return "To run it again: " + text.Printable(line) + "\n"
}

// whySkipped explains why this instance skipped the job, if the skip may be a mistake: for example,
// if the job was due again but --per is too long. The began argument is the start time of the
// completed run that caused the skip. whySkipped returns "" in the normal case, in which another
// machine was simply first to start the same scheduled run.
func (o jobOptions) whySkipped(began time.Time) string {
	gap, job := o.requested.Sub(began), o.current()
	switch next := job.Period.Next; {
	case !next.IsZero():
		if early := next.Sub(o.requested); early <= min(maxEarlyStart, job.Per/2) {
			return fmt.Sprintf("This start was %v before the job is due, so it belongs to the previous period. Check the schedule and the clock.\n", early.Round(time.Second))
		}
		return ""
	case gap > job.Per/2 || gap > maxStartSkew && job.Per <= maxSchedule:
		return fmt.Sprintf("Skipped because the job runs at most once per %v. If it was due again, use --schedule instead of --per.\n", (*perFlag)(&o.per))
	default:
		return ""
	}
}

// whyNotWaiting explains why this instance skipped the job because of --no-wait, if the skip may be
// a mistake. The began argument is the start time of the run that is in progress, or zero if
// unknown. whyNotWaiting returns "" in the normal case, in which another machine is executing the
// same scheduled run and not an earlier one.
func (o jobOptions) whyNotWaiting(began time.Time) string {
	scheduled, skew := o.requested, min(maxStartSkew, o.asDuration()/2)
	if period := o.current().Period; !period.Next.IsZero() {
		scheduled = period.From
	}
	if !began.IsZero() && scheduled.Sub(began) > skew {
		return fmt.Sprintf("Skipped because of --no-wait: an earlier run has been in progress for %v.\n", o.requested.Sub(began).Round(time.Second))
	}
	return ""
}
