package leaderelection

import (
	"cmp"
	"strings"
	"time"

	"example.com/leaderelection/contract"
)

// Run is a run of a job. Its times are the store's.
type Run struct {
	Here       bool // this call did it
	InstanceID string
	Hostname   string
	Term       int64
	Began      time.Time
	Ended      time.Time
	Failed     bool
	Result     string // what the work returned, in words; "" if that was nil
}

// job is what a candidacy is for that ends with a run.
type job struct {
	contract.Job

	run     Run
	outcome *contract.Outcome // of work; nil until it has returned by itself
	err     error             // what it returned
	left    string            // why it has left the job to others, in words
}

// began notes when this candidacy has first heard of the store: runs since then count, too.
func (j *job) began(now time.Time) {
	if j != nil && j.Since.IsZero() {
		j.Since = now.Add(-j.Per)
	}
}

func (j *job) isDone() bool { return j != nil && (j.outcome != nil || j.run.Term != 0) }

// done notes what work has returned, so long after its bid.
func (j *job) done(lease contract.Lease, took time.Duration, err error) {
	j.err, j.outcome = err, &contract.Outcome{Failed: err != nil, Per: j.Per}
	if err != nil {
		j.outcome.Result = resultOf(err)
	}
	j.run = *runOf(lease, took, *j.outcome)
}

// leave notes why work has left the job to others, if it says more than ErrResigned.
func (j *job) leave(err error) {
	j.left = ""
	if err.Error() != ErrResigned.Error() {
		j.left = resultOf(err)
	}
}

// resultOf is an error as people see it.
func resultOf(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n") // of a panic, without the stack
	return line[:min(len(line), longestResult)]
}

// undone is what is noted of a term that has ended for that reason before the job was done.
func (j *job) undone(reason string) *contract.Outcome {
	if reason == contract.ReasonFinished {
		reason = cmp.Or(j.left, "it could not run here")
	}
	return &contract.Outcome{Failed: true, Undone: true, Per: j.Per, Result: reason}
}

// runOf is one of this instance.
func runOf(lease contract.Lease, took time.Duration, how contract.Outcome) *Run {
	return &Run{
		Here: true, InstanceID: lease.ID, Hostname: lease.Hostname, Term: lease.Term, Began: lease.Since, Ended: lease.Since.Add(took),
		Failed: how.Failed, Result: how.Result,
	}
}

// longestResult is in bytes. It is stored with the election.
const longestResult = 500

// doneBy notes what others have done.
func (j *job) doneBy(r *contract.Run) {
	j.run = Run{
		InstanceID: r.InstanceID, Hostname: r.Hostname, Term: r.Term, Began: r.Began, Ended: r.Ended, Failed: r.Failed, Result: r.Result,
	}
}
