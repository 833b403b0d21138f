package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// lastRun is one of a job.
type lastRun struct {
	Term   int64     `json:"term"`
	ID     string    `json:"id"`
	Host   string    `json:"host"`
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended"`
	Failed bool      `json:"failed"`
	Result string    `json:"result"`

	Per       float64    `json:"perSeconds,omitempty"` // --per, or half of its period; 0: an instance of the first release has noted the run
	Overdue   bool       `json:"overdue,omitempty"`    // the next run has not come, or takes long
	OverdueAt *time.Time `json:"overdueAt,omitempty"`  // from when on that is so

	Killed bool    `json:"killed,omitempty"` // by SIGKILL, or since it was stuck
	Period *period `json:"period,omitempty"`
}

// period is the hour, day, week or month that a run belongs to.
type period struct {
	From time.Time  `json:"from"`
	Next *time.Time `json:"next,omitempty"` // when the next run is due, by --due
}

// periodOf returns nil for a run that doesn't go by the calendar.
func periodOf(p contract.Period) *period {
	if p.From.IsZero() {
		return nil
	}
	return &period{From: p.From.UTC(), Next: knownTime(p.Next)}
}

// lastTerms is how many terms contract.Inspection needs to know --per: the job may have been stopped in the
// last one.
const lastTerms = 2

// lastRunOf returns nil if the election is no job.
func lastRunOf(found contract.Inspection) *lastRun {
	r := found.LastRun()
	if r == nil {
		return nil
	}
	return &lastRun{
		Term: r.Term, ID: r.InstanceID, Host: r.Hostname, Began: r.Began.UTC(), Ended: r.Ended.UTC(),
		Failed: r.Failed, Result: resultOf(r.Failed, r.Result),
		Per: inSeconds(r.Per), Overdue: found.IsOverdue(), OverdueAt: knownTime(found.Overdue()),
		Killed: r.Killed, Period: periodOf(r.Period),
	}
}

// how is how it ended.
func (r lastRun) how() string {
	if r.Failed && r.Result != failed {
		return failed + ": " + r.Result
	}
	return r.Result
}

// describe gives the first lines of leader status.
func (r lastRun) describe(line func(name, format string, args ...any), now time.Time) {
	line("last run", "%s, %s, by %s, took %s", text.Time(r.Began, now), r.how(), r.ID, text.Duration(r.Ended.Sub(r.Began)))
	switch {
	case r.Overdue:
		line("next run", "overdue since %s", text.Time(*r.OverdueAt, now))
	case r.Period != nil && r.Period.Next != nil:
		line("next run", "due at %s", text.Time(*r.Period.Next, now))
	}
}

// needsAttention reports whether somebody should look after the job.
func (r lastRun) needsAttention() bool { return r.Failed || r.Overdue }

const failed = "failed"

// resultOf is how a run ended, in words.
func resultOf(hasFailed bool, result string) string {
	switch {
	case result != "":
		return result
	case hasFailed:
		return failed
	default:
		return "exit status 0"
	}
}

// mayBeLeftOut reports whether the job may be due again, and is not run since --per is too long. Machines that
// start the same run come sooner.
func mayBeLeftOut(run leaderelection.Run, per time.Duration) bool {
	return time.Since(run.Ended) > per/2
}

// doneBy says who has run a job instead of this instance. A run of yesterday must not look like tonight's.
func doneBy(who string, run leaderelection.Run) string {
	now := time.Now()
	if now.Before(run.Ended) { // by the store's clock
		now = run.Ended
	}
	return fmt.Sprintf("done by %s at %s, took %s, %s\n", text.Printable(who), text.Time(run.Began, now), text.Duration(run.Ended.Sub(run.Began)), text.Printable(resultOf(run.Failed, run.Result)))
}

// limits say of jobs that don't run evenly when the next run is late: so long after the last one began.
type limits map[string]time.Duration

func (l *limits) addTo(cmd *cobra.Command) {
	cmd.Flags().Var(l, "overdue-after", "`JOB=TIME`: how long after the beginning of a run the next one is late, such as invoices=75h for a job of weekdays (default: when it is late by a tenth of the time between two runs)")
}

// Set, String and Type make it a flag. A file and a variable have one value for all jobs.
func (l *limits) Set(value string) error {
	for one := range strings.SplitSeq(value, ",") {
		at := strings.LastIndex(one, "=")
		if at < 1 {
			return errors.New("name the job and the time, such as invoices=75h")
		}
		after, err := time.ParseDuration(one[at+1:])
		if err != nil || after <= 0 {
			return fmt.Errorf("%q is no time such as 75h", one[at+1:])
		}
		if *l == nil {
			*l = limits{}
		}
		(*l)[strings.TrimSpace(one[:at])] = after
	}
	return nil
}

func (l *limits) String() string {
	all := make([]string, 0, len(*l))
	for job, after := range *l {
		all = append(all, fmt.Sprintf("%s=%v", job, after))
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

// Type is what the help calls a value that has no name.
func (l *limits) Type() string { return "jobs" }

// limitedStore has the jobs in a store be overdue by those limits.
type limitedStore struct {
	stores.Store
	limits limits
}

func (s limitedStore) Inspect(ctx context.Context, name string, terms int) (contract.Inspection, error) {
	found, err := s.Store.Inspect(ctx, name, terms)
	found.OverdueAfter = s.limits[name]
	return found, err
}
