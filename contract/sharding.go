package contract

import (
	"errors"
	"strconv"
	"time"
)

// Sharding describes an election's role in a group of shards (see package sharding). A group has
// one election per shard, and one election for the group itself. Sharding is zero for an election
// that is not part of a group.
//
// A [Store] keeps the Sharding of the first bid until the election is removed. A bid with a
// conflicting value fails with [ErrOtherShards], because instances that split the work differently,
// say into 32 and 64 shards, would do the same work twice.
type Sharding struct {
	// Of is the name of the group's election if this election is a shard. It is empty for the
	// group's election itself, whose leader balances the shards.
	Of     string `json:",omitempty"`
	Shards int    // the number of shards in the group
}

// ShardKey returns the name of a shard's election.
func ShardKey(group string, shard int) string { return group + "/" + strconv.Itoa(shard) }

// Sharded is the sharding state that a [Store] keeps for an election. It was added in record format
// 3.
type Sharded struct {
	Sharding
	Term int64 // the last term whose leader agreed with this Sharding

	// Members and Called together list the InstanceIDs of the group's followers. An instance is
	// added to Members when its bid for the group's election is refused. [OrderRollCall] moves all
	// Members to Called, and each instance moves back with its next bid.
	Members []string `json:",omitempty"`
	Called  []string `json:",omitempty"`

	// The fields below were added in format 4, and exist only in the group's election. Instances of
	// v0.3.0 preserve them without updating them.

	Details     []Member `json:",omitempty"` // for the Members and Called that have sent a [Report]
	RollCalls   int64    `json:",omitempty"` // the number of the last roll call
	Plan        *Plan    `json:",omitempty"` // nil until a balancer has written one
	PlannerTerm int64    `json:",omitempty"` // the last term whose leader maintains Plan

	// Crashes holds Member.Joined of the two most recently started members that have crashed, the
	// earlier first.
	Crashes []time.Time `json:",omitempty"`

	Unknown string `json:"-"` // see StepDown.Unknown
}

// A Member describes one instance in a group.
type Member struct {
	ID string
	Report
	Joined   time.Time // when the store first saw Report.Run
	RollCall int64     `json:",omitempty"` // the last roll call that the member has answered
	Planned  bool      `json:",omitempty"` // the Plan was written for this run of the member

	Unknown string `json:"-"` // see StepDown.Unknown
}

// A Report is what a member of a group publishes about itself.
type Report struct {
	// Run is a random ID of the call of sharding.Lead. It reveals a restart under the same
	// InstanceID.
	Run string

	// Failing lists the shards that the member cannot work on at present, as numbers separated by
	// spaces, or "*" for all.
	Failing string `json:",omitempty"`
}

// A Plan names the instance that should lead each shard. It determines only which instances bid;
// the shard's own election decides which one leads.
type Plan struct {
	Members []string // InstanceIDs
	Owners  string   // one rune per shard: 'a' stands for Members[0], 'b' for Members[1], and so on

	Unknown string `json:"-"` // see StepDown.Unknown
}

// ErrOtherShards is wrapped by the [*ConfigurationError] returned for a bid whose [Sharding]
// conflicts with the election's.
var ErrOtherShards = errors.New("instances disagree about the shards")
