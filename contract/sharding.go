package contract

import "errors"

// Sharding describes the role of an election in package sharding. It is zero for all other
// elections.
//
// A [Store] keeps the value from the first bid until the election is removed. It rejects a bid with
// a conflicting value with [ErrOtherShards], because instances with 32 shards and instances with 64
// would do the same work twice.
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

	// Members lists the InstanceIDs whose bids for the group's election were refused since the last
	// [OrderRollCall]. Called lists the instances that were members before that request and have
	// not bid since.
	Members []string `json:",omitempty"`
	Called  []string `json:",omitempty"`

	Unknown string `json:"-"` // see StepDown.Unknown
}

// ErrOtherShards is wrapped by the [*ConfigurationError] returned for a bid whose [Sharding]
// conflicts with the election's.
var ErrOtherShards = errors.New("instances disagree about the shards")
