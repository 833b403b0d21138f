package report

import (
	"fmt"
	"time"

	"example.com/leaderelection/contract"
)

// jobProblem returns the condition of a job that is overdue, that keeps being declined, or whose last
// run failed and that is not running again. Otherwise it returns the zero Condition.
func jobProblem(found contract.Inspection) Condition {
	advice := adviceFor(callerOf(found))
	switch run := found.LastRun(); {
	case found.IsOverdue() && found.Leader != nil:
		return Condition{
			Name: Overdue, Severity: Problem,
			Reason: fmt.Sprintf("the job is overdue, and %q has been running it since %s", found.Leader.InstanceID, timestamp(found.Leader.StartedAt)),
			Do:     "check whether the run hangs on " + found.Leader.Hostname,
		}
	case found.IsOverdue():
		return Condition{
			Name: Overdue, Severity: Problem,
			Reason: fmt.Sprintf("the next run of this job has been overdue since %s", timestamp(found.Overdue())),
			Do:     advice.notStarted + ". If the job was removed or renamed, remove its election with leader forget",
		}
	case keepsDeclining(found):
		return Condition{
			Name: RunFailed, Severity: Problem,
			Reason: withDetail(fmt.Sprintf("instances keep declining this job (most recently %q on %s)", found.Undone.InstanceID, found.Undone.Hostname), found.Undone.Result),
			Do:     "read the job's log on that host. Running instances try again every two minutes or sooner",
		}
	case run != nil && run.Failed && found.Leader == nil:
		do := "To rerun the job now, " + advice.rerun
		if awaitsRepeat(found) {
			do = "If the run is not repeated, " + advice.notStarted
		}
		which := fmt.Sprintf("(run by %q on %s, started at %s)", run.InstanceID, run.Hostname, timestamp(run.Began))
		reason := withDetail("the last run of this job failed "+which, run.Result)
		if by := interrupter(found); by != "" {
			reason = fmt.Sprintf("the last run of this job was interrupted at the request of %q %s", by, which)
		}
		return Condition{Name: RunFailed, Severity: Problem, Reason: reason, Do: "read the job's log on that host. " + do}
	default:
		return Condition{}
	}
}

// interrupter returns who requested the step-down or pause that left the job's last run unfinished,
// or "".
func interrupter(found contract.Inspection) string {
	last, _ := lastEnded(found)
	run := found.LastRun()
	if run == nil || run != found.Undone || run.Term != last.Term {
		return ""
	}
	return last.By
}

// keepsDeclining reports whether the work of RunSchedule has declined the job in each of the last
// two terms, that is, reported that it cannot run the job here or now. Such terms can follow each
// other without a gap, so a current leader may be about to decline too. The result becomes false
// only once the current term has lasted twice as long as the longer of those two terms.
func keepsDeclining(found contract.Inspection) bool {
	if found.Undone == nil || found.Undone.Caller != contract.CallerRunSchedule {
		return false
	}
	ended := found.Terms
	if len(ended) > 0 && found.Leader != nil {
		ended = ended[1:]
	}
	if len(ended) < 2 {
		return false
	}
	var longest time.Duration
	for _, t := range ended[:2] {
		if t.Reason != contract.ReasonFinished || t.Done == nil || !t.Done.Undone {
			return false
		}
		longest = max(longest, t.Ended.Sub(t.Began))
	}
	return found.Leader == nil || found.Now.Sub(found.Leader.StartedAt) < 2*longest
}

// jobAdvice is the part of the advice that depends on what runs the job.
type jobAdvice struct {
	notStarted string // what to check if the job was not started
	rerun      string // how to repeat a failed run
}

func adviceFor(caller contract.Caller) jobAdvice {
	switch caller {
	case contract.CallerRunSchedule, contract.CallerRunNow:
		return jobAdvice{
			notStarted: "check that the program that calls RunSchedule is running, with this election name and store, and read its log",
			rerun:      "have the program call RunNow",
		}
	case contract.CallerOnce:
		return jobAdvice{
			notStarted: "check that the program still calls Once, with this election name and store",
			rerun:      "have the program call Once with the option WithRetryFailed, or RunNow if the job has a schedule",
		}
	default: // leader once, or a release that did not record the caller
		return jobAdvice{
			notStarted: "check that cron or the timer still starts the job, with this --key and store URL",
			rerun:      "repeat its command with --retry-failed directly after \"leader once\"",
		}
	}
}
