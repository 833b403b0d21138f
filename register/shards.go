package register

import (
	"encoding/json"
	"fmt"
	"slices"

	"example.com/leaderelection/contract"
)

// checkSharding returns an error if the bid's sharding conflicts with the election's. See
// contract.Sharding.
func (e Entry) checkSharding(bid contract.Bid) error {
	const forget = "stop all of its instances, then remove the election with leader forget"
	var problem, remedy string
	switch stored, wanted := e.sharded(), bid.Sharding; {
	case wanted.Shards > 0 && e.hasUnshardedLeader():
		problem, remedy = "has an unsharded leader, but this instance is configured for shards", "stop the unsharded instances, or choose another name"
	case stored.Shards == 0, stored.Of == wanted.Of && (stored.Of != "" || stored.Shards == wanted.Shards):
		return nil
	case stored.Of != "":
		problem, remedy = fmt.Sprintf("is a shard of %q", stored.Of), "choose another name"
	case wanted.Shards == 0:
		problem, remedy = fmt.Sprintf("has %d shards, but this instance is not configured for shards", stored.Shards), "use sharding.Lead; or "+forget
	default:
		problem, remedy = fmt.Sprintf("has %d shards, but this instance is configured for %d", stored.Shards, wanted.Shards), "use the same number of shards; to change the number, "+forget
	}
	return &contract.ConfigurationError{Problem: fmt.Sprintf("the election %q %s", bid.Key, problem), Remedy: remedy, Err: contract.ErrOtherShards}
}

// hasUnshardedLeader reports whether the election has a leader that does not use shards. Such a
// leader may be running an earlier version, or may not use this library at all, so no rule could
// have rejected it. Another program's lock is ignored if there is no sharding record, because the
// lock may be left over from a lease of this library.
func (e Entry) hasUnshardedLeader() bool {
	if e.Foreign != nil {
		return e.Sharded != nil && e.Foreign.Holder != e.Holder
	}
	return e.isLed() && (e.Sharded == nil || e.Sharded.Term != e.Term)
}

// setSharding stores the leader's sharding in the record. c.Term must already be set.
func (c *Change) setSharding(leader contract.Sharding) {
	sharded := c.sharded()
	sharded.Sharding, sharded.Term = leader, c.Term
	if c.Sharded = nil; leader.Shards > 0 {
		c.Sharded = new(sharded)
	}
}

// sharded returns a copy of r.Sharded, or the zero value if it is nil.
func (r Record) sharded() contract.Sharded {
	if r.Sharded == nil {
		return contract.Sharded{}
	}
	return *r.Sharded
}

// maxShardedSize limits the JSON encoding of Record.Sharded, in bytes, because stores limit the
// size of a record.
const maxShardedSize = 32 << 10

// addMember returns the rule that adds a candidate to the members of its group of shards, after its
// bid for the group's election was refused. The rule also records the number of shards, even during
// a quarantine, so that instances with a different number get an error before a leader is elected.
func addMember(bid contract.Bid) Rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		sharded := e.sharded()
		if bid.Sharding.Shards == 0 || bid.Sharding.Of != "" || e.Foreign != nil || e.checkSharding(bid) != nil || slices.Contains(sharded.Members, bid.ID) {
			return nil, contract.Held, nil
		}
		sharded.Sharding, sharded.Members, sharded.Called = bid.Sharding, append(slices.Clip(sharded.Members), bid.ID), without(sharded.Called, bid.ID)
		if text, _ := json.Marshal(sharded); len(text) > maxShardedSize {
			return nil, contract.Held, nil
		}
		c := e.change()
		c.Sharded = new(sharded)
		return c, contract.Held, nil
	}
}

// updateMembers returns the change for an OrderRollCall or OrderStrikeOff.
func (e Entry) updateMembers(order contract.Order) *Change {
	if e.Sharded == nil {
		return nil
	}
	c, sharded := e.change(), *e.Sharded
	if order.Kind == contract.OrderRollCall {
		sharded.Members, sharded.Called = nil, slices.Concat(sharded.Called, sharded.Members)
	} else {
		sharded.Members, sharded.Called = without(sharded.Members, order.Member), without(sharded.Called, order.Member)
	}
	c.Sharded = &sharded
	return c
}

func without(ids []string, id string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(other string) bool { return other == id })
}
