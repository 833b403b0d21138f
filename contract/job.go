package contract

import "time"

// Job is what a run is wanted for: see leaderelection.Election.Once.
type Job struct {
	Per         time.Duration // a run that began within that time is enough
	Since       time.Time     // so is one since then: Per before the candidate first asked, by the store's clock; zero in the first bid
	RetryFailed bool          // a run that failed does not count

	// Period is zero, or has a run count that belongs to it or to a later one. Per is then half of its length,
	// and decides only where that can't be told.
	Period Period
}

// Run is one that was done. Its times are the store's.
type Run struct {
	Term       int64
	InstanceID string
	Hostname   string
	Began      time.Time
	Ended      time.Time
	Failed     bool
	Result     string // for people, such as "exit status 0"

	// Per is the Job's; 0 if an instance of v0.1.0 has written the run. Since format 2.
	Per time.Duration `json:",omitempty"`

	// These are the Outcome's. Since format 3.
	Period Period `json:",omitzero"`
	Killed bool   `json:",omitempty"`

	Unknown string `json:"-"` // as in StepDown
}

// Outcome is how a run of a job ended.
type Outcome struct {
	Failed bool
	Result string
	Per    time.Duration // Job.Per: for so long it has to be remembered

	// Undone says that the job is not done: it could not begin, or was ended. Then Failed is true, too.
	Undone bool `json:",omitempty"`

	// Period is the Job's. Killed says that the run was killed, or stuck. Since format 3.
	Period Period `json:",omitzero"`
	Killed bool   `json:",omitempty"`

	Unknown string `json:"-"` // as in StepDown
}

// Period is the hour, day, week or month that a run belongs to. Its times are those of the machine that has asked
// for the run. It is zero for a job that doesn't go by the calendar.
type Period struct {
	From   time.Time // when it began
	Called time.Time // when the run was asked for: it counts for each period that had begun by then
	Next   time.Time `json:",omitzero"` // when the next run is due; zero if the job doesn't say

	Unknown string `json:"-"` // as in StepDown
}

// Fits reports whether the period can be that of a moment of the store's, for a Job of that Per. If not, there
// is none, or a clock is wrong by more than a period.
func (p Period) Fits(moment time.Time, per time.Duration) bool {
	return !p.Called.IsZero() && p.Called.Sub(moment).Abs() < 2*per
}
