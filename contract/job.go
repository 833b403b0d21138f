package contract

import "time"

// A Job describes the job that a bid wants to run, and which earlier runs make a new run
// unnecessary. See leaderelection.Election.Once.
type Job struct {
	// Per is how long a run counts: no new run is needed if one started within the last Per.
	Per time.Duration

	// Since extends that window: a run that started after Since counts too. It is Per before the
	// candidate's first bid, by the store's clock, and is zero in the first bid.
	Since time.Time

	RetryFailed bool // a failed run does not count

	// Period, if nonzero, makes a run count if it belongs to this period or a later one. Per is
	// then half the period's length, and is used only when the periods cannot be compared.
	Period Period
}

// A Run is one recorded execution of a job. Its times are by the store's clock.
type Run struct {
	Term       int64
	InstanceID string
	Hostname   string
	Began      time.Time
	Ended      time.Time
	Failed     bool
	Result     string // human-readable, such as "exit status 0"

	// Per is the job's [Job.Per], or 0 if the run was written by v0.1.0. It was added in record
	// format 2.
	Per time.Duration `json:",omitempty"`

	// Period and Killed are copied from the [Outcome]. They were added in record format 3.
	Period Period `json:",omitzero"`
	Killed bool   `json:",omitempty"`

	Unknown string `json:"-"` // see StepDown.Unknown
}

// An Outcome describes how a run of a job ended.
type Outcome struct {
	Failed bool
	Result string
	Per    time.Duration // Job.Per, which is how long the run must be remembered

	// Undone reports that the job did not complete, because the run could not start or was
	// interrupted. Failed is then true as well.
	Undone bool `json:",omitempty"`

	// Period is the job's [Job.Period]. Killed reports that the run was killed or stuck. Both were
	// added in record format 3.
	Period Period `json:",omitzero"`
	Killed bool   `json:",omitempty"`

	Unknown string `json:"-"` // see StepDown.Unknown
}

// A Period is the hour, day, week or month that a run belongs to. Its times are by the clock of the
// machine that requested the run. It is zero for a job that is not scheduled by the calendar.
type Period struct {
	From   time.Time // the start of the period
	Called time.Time // when the run was requested; it counts for every period that had started by then
	Next   time.Time `json:",omitzero"` // when the next run is due; zero if not specified

	Unknown string `json:"-"` // see StepDown.Unknown
}

// Fits reports whether p is a plausible period for moment, a time by the store's clock, in a job
// whose [Job.Per] is per. It returns false if p is zero or if a clock is off by more than one
// period.
func (p Period) Fits(moment time.Time, per time.Duration) bool {
	return !p.Called.IsZero() && p.Called.Sub(moment).Abs() < 2*per
}
