// Package shards tells leader list, leader status and the dashboard what an election is to package sharding.
package shards

import "example.com/leaderelection/contract"

// Role is zero for an election that is no shard, and has none. Its field names are an interface.
type Role struct {
	ShardOf string `json:"shardOf,omitempty"` // of a shard: the name of the whole
	Shards  int    `json:"shards,omitempty"`  // how many the whole has; of a shard: when that was last led
	Failing bool   `json:"failing,omitempty"` // of a shard: its work has failed or hung, and was not seen to work since
}

// RoleOf needs the last two terms.
func RoleOf(found contract.Inspection) Role {
	if found.Sharded == nil {
		return Role{}
	}
	return Role{ShardOf: found.Sharded.Of, Shards: found.Sharded.Shards, Failing: found.Sharded.Of != "" && found.IsFailing()}
}

// HasShards reports whether the election is that of a whole, whose leader is the balancer.
func (r Role) HasShards() bool { return r.Shards > 0 && r.ShardOf == "" }
