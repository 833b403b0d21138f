package report

import (
	"fmt"

	"example.com/leaderelection/contract"
)

// jobProblem returns the condition of a job that is overdue, or whose last run failed and that is
// not running again. Otherwise it returns the zero Condition.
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
	case run != nil && run.Failed && found.Leader == nil:
		return Condition{
			Name: RunFailed, Severity: Problem,
			Reason: withDetail(fmt.Sprintf("the last run of this job failed (run by %q on %s, started at %s)", run.InstanceID, run.Hostname, timestamp(run.Began)), run.Result),
			Do:     "read the job's log on that host. To rerun the job now, " + advice.rerun,
		}
	default:
		return Condition{}
	}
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
	default: // the command, or any job of a release that did not record its caller
		return jobAdvice{
			notStarted: "check that cron or the timer still starts the job, with this --key and store URL",
			rerun:      "add --retry-failed to leader once",
		}
	}
}
