package contract

import "errors"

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

	Unknown string `json:"-"` // see StepDown.Unknown
}

// ErrOtherShards is wrapped by the [*ConfigurationError] returned for a bid whose [Sharding]
// conflicts with the election's.
var ErrOtherShards = errors.New("instances disagree about the shards")
