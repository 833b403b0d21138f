package contract

import "time"

// Inspection is an election at one moment, by the store's clock.
type Inspection struct {
	State              // as Read answers
	Present []Presence // the candidates; dead ones among them until they don't count as present any more
	Terms   []TermRecord
	Orders  []OrderRecord // what was asked for in the time that those terms cover, or longer

	// OverdueAfter is for who inspects a job that doesn't run evenly, such as one of weekdays: so long after
	// the beginning of its last run, the next one is late. 0 for 2.2 times Job.Per. No store sets it.
	OverdueAfter time.Duration
}

// Presence is a candidate that was heard of.
type Presence struct {
	ID       string
	Until    time.Time // when it counts as gone, unless it is heard of again
	Priority int

	Unknown string `json:"-"` // as in StepDown
}

// TermRecord is a term in the history. The latest comes first.
type TermRecord struct {
	Term       int64
	InstanceID string
	Hostname   string    // "" if not known
	Began      time.Time // zero if the history does not go back so far
	Ended      time.Time // zero if it has not ended, or nobody knows of that yet
	By         string    // who asked for its end, "" if nobody did
	End
}

// OrderRecord is an Order in the history. The latest comes first.
type OrderRecord struct {
	Order        // of no known Kind if a later version has written it
	Name  string // of its kind, as it stands in the history
	At    time.Time
}

// Probation is in TTLs. Work that has lasted so long counts as working.
const Probation = 6

// IsFailing reports whether the work has failed or hung in the last term that has ended, and nobody has led for as
// long as Probation since. Work that fails on every instance has a leader most of the time. It needs the last two terms.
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
