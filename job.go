package leaderelection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/hooks"
)

// Give one of these to Once in place of a duration, and a run belongs to the hour, day, week or month in which
// Once is called. So a run at an unusual time takes nothing away from the next day. They are no lengths of time:
// don't calculate with them.
//
// Days begin at midnight and weeks on Monday, in the time zone of the machine; see WithDue and WithLocation. All
// instances must agree on that. Hours are those of UTC. A run counts for half of the period instead if it was
// done without one, or if a machine's clock differs from the store's by more than a period.
const (
	PerHour  = calendar.Hour
	PerDay   = calendar.Day
	PerWeek  = calendar.Week
	PerMonth = calendar.Month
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

	// Unnoted says of a run that this call did that the store has not confirmed it in time. Another
	// instance may run the job again.
	Unnoted bool
}

// job is what a candidacy is for that ends with a run.
type job struct {
	contract.Job

	run     Run
	outcome *contract.Outcome // of work; nil until it has returned by itself
	err     error             // what it returned
	left    error             // why it has last left the job to others
	isLast  bool              // the try before this term's was killed, so nobody is to come after another such end
}

// longestPer is as much as a store has to remember a run.
const longestPer = 10 * 365 * 24 * time.Hour

// newJob is that of a call of Once.
func (e *Election) newJob(ctx context.Context, per time.Duration) (*job, error) {
	j := &job{Job: contract.Job{Per: per, RetryFailed: e.retryFailed}}
	var err error
	switch unit, ok := calendar.Units[per]; {
	case ok:
		j.Per = unit.Half
		asked := calendar.Asked(ctx, time.Unix(0, e.clock().wall))
		j.Period, err = calendar.PeriodAt(asked.In(cmp.Or(e.location, time.Local)), per, e.due)
	case per <= 0:
		err = fmt.Errorf("per %v: use PerDay or the like, or a time greater than zero, such as half of that between two runs", per)
	case per > longestPer:
		err = fmt.Errorf("per %v: use at most %v, which is ten years", per, longestPer)
	case e.due != "":
		err = fmt.Errorf("per %v: WithDue needs PerDay or the like", per)
	}
	if err != nil {
		return nil, fmt.Errorf("leaderelection: Once: %w", err)
	}
	return j, nil
}

// began notes when this candidacy has first heard of the store: runs since then count, too.
func (j *job) began(now time.Time) {
	if j != nil && j.Since.IsZero() {
		j.Since = now.Add(-j.Per)
	}
}

func (j *job) isDone() bool { return j != nil && (j.outcome != nil || j.run.Term != 0) }

// granted begins a try.
func (j *job) granted(state contract.State) {
	if j != nil {
		before := state.Undone
		j.isLast = before != nil && before.Killed && state.Now.Sub(before.Ended) < j.Per
	}
}

// done notes what work has returned, so long after its bid.
func (j *job) done(lease contract.Lease, took time.Duration, err error) {
	j.err, j.outcome = err, j.outcomeOf(err)
	j.run = *runOf(lease, took, *j.outcome)
	j.run.Unnoted = true // until the lease is released
}

// leave leaves the job to others. A job that is killed or stuck on one machine after the other would keep them all
// busy: the second time, it is done, and has failed.
func (j *job) leave(lease contract.Lease, took time.Duration, why error) {
	if j.left = why; j.isLast && isKilled(why) {
		j.done(lease, took, why)
	}
}

func isKilled(err error) bool { return errors.Is(err, hooks.ErrKilled) || errors.Is(err, ErrStuck) }

func (j *job) outcomeOf(err error) *contract.Outcome {
	outcome := &contract.Outcome{Per: j.Per, Period: j.Period}
	if err != nil {
		outcome.Failed, outcome.Killed, outcome.Result = true, isKilled(err), resultOf(err)
	}
	return outcome
}

// resultOf is an error as people see it.
func resultOf(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n") // of a panic, without the stack
	return line[:min(len(line), longestResult)]
}

// undone is what is noted of a term that has ended for that reason before the job was done.
func (j *job) undone(cause *TermError) *contract.Outcome {
	outcome := j.outcomeOf(j.left)
	outcome.Undone = true
	switch {
	case cause.Reason != contract.ReasonFinished:
		outcome.Result = cause.Reason
	case j.left == ErrResigned: //nolint:errorlint // an error that wraps it has a reason to show
		outcome.Result = "it could not run here"
	}
	return outcome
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
