package contract

import "time"

// An Inspection is a snapshot of an election. Its times are by the store's clock.
type Inspection struct {
	State              // as returned by Read
	Present []Presence // the member list; dead candidates remain until their entries expire
	Terms   []TermRecord
	Orders  []OrderRecord // admin requests, going back at least as far as Terms

	// OverdueAfter is how long after the start of the last run the next run is late. The caller
	// sets it when inspecting a job with an irregular schedule, such as weekdays only; stores never
	// set it. Zero means 2.2 times [Job.Per].
	OverdueAfter time.Duration
}

// A Presence records that a candidate was seen recently.
type Presence struct {
	ID       string
	Until    time.Time // when the candidate is considered gone, unless it is seen again
	Priority int

	Unknown string `json:"-"` // see StepDown.Unknown
}

// A TermRecord is a term in the history. The history lists the most recent term first.
type TermRecord struct {
	Term       int64
	InstanceID string
	Hostname   string    // "" if unknown
	Began      time.Time // zero if the history does not go back that far
	Ended      time.Time // zero if the term has not ended or its end is not known yet
	By         string    // who requested the end of the term; "" if it was not requested
	End
}

// An OrderRecord is an admin request in the history. The history lists the most recent request
// first.
type OrderRecord struct {
	Order        // Kind matches no known constant if the kind was added by a later version
	Name  string // the name of the kind, as stored in the history
	At    time.Time
}

// Probation is the number of TTLs for which work must run before it is considered healthy.
const Probation = 6

// IsFailing reports whether the work failed or got stuck in the last term that ended, and no leader
// has lasted [Probation] TTLs since. This detects work that fails on every instance, even though
// such an election has a leader most of the time. The Inspection must include the last two terms.
func (i Inspection) IsFailing() bool {
	if i.Leader != nil && i.Now.Sub(i.Leader.StartedAt) >= Probation*i.TTL {
		return false
	}
	for _, term := range i.Terms {
		if !term.Ended.IsZero() {
			return term.Reason == ReasonFailed || term.Reason == ReasonStuck
		}
	}
	return false
}
