package contract

import "time"

// Order is what an operator asks for.
type Order struct {
	Kind OrderKind
	By   string        // who asks, for the history and for those it concerns
	To   string        // OrderStepDown: the candidate that shall succeed, "" for any
	Term int64         // OrderStepDown: whose leader shall step down, 0 for any. An order that is repeated deposes no second one
	For  time.Duration // OrderPause: for how long; 0 until OrderResume

	// KeepLeader is for OrderPause: who leads may lead on. Else the same order asks it to
	// step down.
	KeepLeader bool

	// JobToo is for OrderForget: also an election that has the last run of a job. Its next start then
	// runs the job again.
	JobToo bool

	Member string // OrderStrikeOff: its InstanceID
}

// OrderKind says what is asked for.
type OrderKind int

// The kinds of order.
const (
	OrderStepDown OrderKind = iota // the leader is to finish its work and hand over
	OrderPause                     // nobody is to be elected
	OrderResume                    // somebody may be again
	OrderForget                    // the election is to be removed

	// These are for package sharding, and not in the history: see Sharded.
	OrderRollCall  // each member is to say that it is there
	OrderStrikeOff // a member has gone

	OrderEndQuarantine // nobody leads by a lease that the store holds or may have forgotten, says a person
)

// Silence is for how long nobody must have been heard of who may lead, before OrderEndQuarantine is taken. So a lease
// that is no longer than that has ended, whatever the person says.
const Silence = time.Minute

// String returns the kind's name, as it stands in the history.
func (k OrderKind) String() string {
	names := [...]string{"step-down", "pause", "resume", "forget", "roll call", "strike-off", "end-quarantine"}
	if k < 0 || int(k) >= len(names) {
		return "unknown"
	}
	return names[k]
}

// StepDown is an order that a leader has not carried out yet.
type StepDown struct {
	By string // who asked
	To string // in whose favour; "" in nobody's

	Unknown string `json:"-"` // what a later version has added: see package register
}

// Pause is a time in which nobody is elected.
type Pause struct {
	By    string
	Since time.Time
	Until time.Time // zero if until somebody resumes

	Unknown string `json:"-"` // as in StepDown
}
