package register

import "example.com/leaderelection/contract"

// startedRun returns the value of [Record.Started] for the term that a bid has just been granted.
// It returns nil unless the bid is for a job.
func (c *Change) startedRun(bid contract.Bid) *contract.Run {
	if bid.Job.Per == 0 {
		return nil
	}
	lease := contract.Lease{Candidate: bid.Candidate, Term: c.Term, Since: c.Since}
	return runOf(lease, c.Since, contract.Outcome{Per: bid.Job.Per, Period: bid.Job.Period})
}

// undoneRun returns the job's most recent run that did not complete, or nil if there is none. That
// includes a run whose term has ended without an outcome, because its process or machine crashed.
func (e Entry) undoneRun() *contract.Run {
	supersedes := func(run *contract.Run) bool { return run != nil && run.Term >= e.Started.Term }
	if e.Started == nil || e.Started.Term == e.Term && e.isLed() || supersedes(e.Run) || supersedes(e.Undone) {
		return e.Undone
	}
	crashed := *e.Started
	crashed.Failed, crashed.Result = true, "crashed or lost its lease"
	if renewed := e.stampedAt(); crashed.Term == e.Term && renewed.After(crashed.Began) {
		crashed.Ended = renewed // the run lasted at least this long
	}
	return &crashed
}
