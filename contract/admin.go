package contract

import "time"

// An AdminRequest is an operator's request, such as a step-down or a pause.
type AdminRequest struct {
	Kind RequestKind
	By   string // the requester, shown in the history and to the affected candidates
	To   string // RequestStepDown: the successor; "" for any candidate

	// Term is the term that a [RequestStepDown] should end, or 0 for any term. Set it so that a
	// duplicate of the request does not make the next leader step down too.
	Term int64

	For time.Duration // RequestPause: the duration; 0 means until RequestResume

	// KeepLeader lets the current leader continue during a [RequestPause]. If it is false, the
	// pause also asks the leader to step down.
	KeepLeader bool

	// JobToo makes [RequestForget] remove the election even if it holds the record of a job's most
	// recent run. Without that record, the job runs again the next time it is started.
	JobToo bool

	Member string // RequestRemoveMember, RequestCheckIn: the member's InstanceID
	Report Report // RequestCheckIn: the member's report
	Plan   *Plan  // RequestPlan: the new plan

	// Crashed reports that the member that a [RequestRemoveMember] removes seems to have crashed.
	// The request then takes effect only if the member has still not answered the roll call (see
	// [RequestRollCall]).
	Crashed bool

	// RollCall is the sequence number of the roll call that a [RequestRollCall] starts. The store
	// ignores the request unless the number is [Sharded.RollCalls] plus one, so that several
	// members that react to the same failure start only one roll call. Zero skips this check.
	RollCall int64
}

// RequestKind is the type of an admin request.
type RequestKind int

// The kinds of admin request.
const (
	RequestStepDown RequestKind = iota // ask the leader to stop its work and hand over
	RequestPause                       // stop electing leaders
	RequestResume                      // end a pause, and the wait after failed terms
	RequestForget                      // remove the election

	// RequestRollCall and RequestRemoveMember maintain the list of instances (members) that share a
	// group of shards; see [Sharded]. These requests are not recorded in the election's history.
	RequestRollCall     // ask every member to confirm that it is present
	RequestRemoveMember // remove a member that has left

	// RequestEndQuarantine allows a new leader to be elected without waiting for the current lease,
	// or any lease that the store may have lost, to expire. The operator asserts that the holders
	// of those leases are gone.
	RequestEndQuarantine

	// These two are also used by package sharding and are not recorded in the history.
	RequestCheckIn // list the group's leader as a member; followers are listed by their bids
	RequestPlan    // replace the plan, unless AdminRequest.Term has ended
)

// Silence is the minimum time without a renewal, or any other sign of a leader, before a store
// accepts [RequestEndQuarantine]. The request therefore cannot cut short a lease whose TTL is
// Silence or less, even if the operator is wrong and the leader is still alive.
const Silence = time.Minute

// String returns the name of the kind as it appears in the history.
func (k RequestKind) String() string {
	names := [...]string{"step-down", "pause", "resume", "forget", "roll call", "strike-off", "end-quarantine", "check-in", "plan"}
	if k < 0 || int(k) >= len(names) {
		return "unknown"
	}
	return names[k]
}

// A StepDown is a step-down request that the leader has not carried out yet.
type StepDown struct {
	By string // the requester
	To string // the successor; "" if none was named

	Unknown string `json:"-"` // preserves JSON fields added by later versions; see register.Marshal
}

// A Pause is a period during which no leader is elected.
type Pause struct {
	By    string
	Since time.Time
	Until time.Time // zero if the pause lasts until it is resumed

	Unknown string `json:"-"` // see StepDown.Unknown
}
