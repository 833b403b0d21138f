package checker

import "time"

// Kind is the type of a [Record].
type Kind string

// The kinds of [Record]. Each comment lists the fields that are set in addition to At.
const (
	Hello  Kind = "hello"  // the process is joining the election
	Lead   Kind = "lead"   // IsLeader returned true from First to Last, in Term
	Work   Kind = "work"   // the work ran from First to Last, in Term
	Gap    Kind = "gap"    // the [Sampler] had no result from First to Last; Leads is its next one
	Became Kind = "became" // OnBecomeLeader ran; Leads is the result of IsLeader in the callback
	Lost   Kind = "lost"   // OnLoseLeadership ran; Leads is the result of IsLeader in the callback
	Event  Kind = "event"  // the election's Observer received an event: What, Term, Err
	Bye    Kind = "bye"    // the candidacy ended: Err

	SplitBrain Kind = "split brain" // the election reported that another leader was elected during Term
)

// NoTerm is the term recorded for a leader that has none, such as a program that holds the lock
// without using this library.
const NoTerm = -1

// Record is one line of output in which a process reports its own state. Times are readings of
// [Now].
//
// A [Lead] or [Work] record replaces the earlier record with the same First. These records are
// printed repeatedly while the leadership or the work lasts, because a killed process cannot report
// the end.
type Record struct {
	Kind  Kind          `json:"kind"`
	At    time.Duration `json:"at"`
	First time.Duration `json:"first,omitempty"`
	Last  time.Duration `json:"last,omitempty"`
	Term  int64         `json:"term,omitempty"`
	Leads bool          `json:"leads,omitempty"`
	What  string        `json:"what,omitempty"`
	Err   string        `json:"err,omitempty"`
}
