package contract

import "errors"

// Sharding says what an election is to package sharding. It is zero for any other election.
//
// A Store keeps it from the first bid on, until the election is forgotten. It refuses a bid that disagrees with
// ErrOtherShards, since 32 and 64 shards would do the same work.
type Sharding struct {
	// Of is "" for the election of the whole, whose leader moves the shards. For that of a shard, it is the
	// name of the whole.
	Of     string `json:",omitempty"`
	Shards int    // how many the whole has
}

// Sharded is what a Store keeps of that. Since format 3.
type Sharded struct {
	Sharding
	Term int64 // the last one of a leader that agrees

	// Members are the InstanceIDs of those who were refused the whole since the last OrderRollCall. Called are those
	// who were members before that, and have not bid since.
	Members []string `json:",omitempty"`
	Called  []string `json:",omitempty"`

	Unknown string `json:"-"` // as in StepDown
}

// ErrOtherShards is wrapped by the *ConfigurationError for a bid whose Sharding is not that of the election.
var ErrOtherShards = errors.New("instances disagree about the shards")
