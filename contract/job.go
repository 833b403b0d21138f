package contract

import "time"

// A Job is the part of a [Bid] that asks to run a job. It specifies which earlier runs make a new
// run unnecessary; such a run is said to count. See leaderelection.Election.Once.
type Job struct {
	// Per is the minimum interval between runs: no new run is needed if one started within the last
	// Per.
	Per time.Duration

	// Since makes any run that started after this time count too, however long the candidate has
	// been waiting. It is the store's time at the candidate's first bid, minus Per. It is zero in
	// the first bid.
	Since time.Time

	RetryFailed bool // run the job again if the last run failed

	// Period, if nonzero, is the calendar period for which the job should run. No new run is needed
	// if one belongs to this period or a later one. Per is then half the period's length, and is
	// used only as a fallback when the periods cannot be compared (see [Period.Fits]).
	Period Period

	// Waited is the time from Period.Called to this bid, on the same clock. It distinguishes a call
	// that has waited for a long time from one whose clock is wrong.
	Waited time.Duration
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
	Per    time.Duration // the job's Job.Per, which determines how long the run is retained

	// Undone reports that the job did not complete, because the run could not start or was
	// interrupted. Failed is then true as well.
	Undone bool `json:",omitempty"`

	// Period is the job's [Job.Period]. Killed reports that the run was killed or stuck. Both were
	// added in record format 3.
	Period Period `json:",omitzero"`
	Killed bool   `json:",omitempty"`

	Unknown string `json:"-"` // see StepDown.Unknown
}

// A Period is the calendar hour, day, week or month that a run of a job belongs to. Its times come
// from the clock of the machine that requested the run. It is zero for a job that is not scheduled
// by the calendar.
type Period struct {
	From   time.Time // the start of the period
	Called time.Time // when the run was requested; it satisfies all periods that had started by then
	Next   time.Time `json:",omitzero"` // when the next run is due; zero if not specified

	// Name is the start of the period in local time, such as "2027-01-04T02:00". Machines with the
	// same schedule use the same name in every time zone, and names sort in time order. It is empty
	// if the runner's clock was far from the store's. It was added in record format 4.
	Name string `json:",omitempty"`

	Unknown string `json:"-"` // see StepDown.Unknown
}

// Fits reports whether p is consistent with the store's clock. moment is the store's time when the
// run was requested or started, and per is the job's [Job.Per]. Fits returns false if p is zero, or
// if p.Called differs from moment by a whole period or more, which suggests that a clock is wrong.
func (p Period) Fits(moment time.Time, per time.Duration) bool {
	return !p.Called.IsZero() && p.Called.Sub(moment).Abs() < 2*per
}
