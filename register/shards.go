package register

import (
	"encoding/json"
	"fmt"
	"slices"

	"example.com/leaderelection/contract"
)

// disagrees is why a bid has no place in the election, nil if it has one: see contract.Sharding.
func (e Entry) disagrees(bid contract.Bid) error {
	const forget = "stop all its instances, and then remove the election by leader forget"
	var problem, remedy string
	switch stored, wants := e.sharded(), bid.Sharding; {
	case wants.Shards > 0 && e.isLedAsAWhole():
		problem, remedy = "is led as a whole, and this instance wants to lead shards of it", "stop the instances that lead the whole, or choose another name"
	case stored.Shards == 0, stored.Of == wants.Of && (stored.Of != "" || stored.Shards == wants.Shards):
		return nil
	case stored.Of != "":
		problem, remedy = fmt.Sprintf("is a shard of %q", stored.Of), "choose another name"
	case wants.Shards == 0:
		problem, remedy = fmt.Sprintf("has %d shards, and this instance wants to lead the whole", stored.Shards), "use sharding.Lead; or "+forget
	default:
		problem, remedy = fmt.Sprintf("has %d shards, and this instance wants %d", stored.Shards, wants.Shards), "use the same number; to change it, "+forget
	}
	return &contract.ConfigurationError{Problem: fmt.Sprintf("the election %q %s", bid.Key, problem), Remedy: remedy, Err: contract.ErrOtherShards}
}

// isLedAsAWhole is also about leaders whom no rule has refused: earlier releases, and programs without this
// library. Without a record, such a program's lock may be what is left of our own.
func (e Entry) isLedAsAWhole() bool {
	if e.Foreign != nil {
		return e.Sharded != nil && e.Foreign.Holder != e.Holder
	}
	return e.isLed() && (e.Sharded == nil || e.Sharded.Term != e.Term)
}

// shardedBy has the record say what its leader says. It is called once the term is set.
func (c *Change) shardedBy(leader contract.Sharding) {
	sharded := c.sharded()
	sharded.Sharding, sharded.Term = leader, c.Term
	if c.Sharded = nil; leader.Shards > 0 {
		c.Sharded = new(sharded)
	}
}

// sharded is a copy, zero if there is none.
func (r Record) sharded() contract.Sharded {
	if r.Sharded == nil {
		return contract.Sharded{}
	}
	return *r.Sharded
}

// longestSharded is in bytes of JSON. Stores limit the length of a record.
const longestSharded = 32 << 10

// enrol has a candidate that was refused the whole be one of its members. It also writes the number of shards
// during a quarantine, so that all who disagree have heard of it before anybody leads.
func enrol(bid contract.Bid) Rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		sharded := e.sharded()
		if bid.Sharding.Shards == 0 || bid.Sharding.Of != "" || e.Foreign != nil || e.disagrees(bid) != nil || slices.Contains(sharded.Members, bid.ID) {
			return nil, contract.Held, nil
		}
		sharded.Sharding, sharded.Members, sharded.Called = bid.Sharding, append(slices.Clip(sharded.Members), bid.ID), without(sharded.Called, bid.ID)
		if text, _ := json.Marshal(sharded); len(text) > longestSharded {
			return nil, contract.Held, nil
		}
		c := e.change()
		c.Sharded = new(sharded)
		return c, contract.Held, nil
	}
}

// keepRoll is for an OrderRollCall or OrderStrikeOff.
func (e Entry) keepRoll(order contract.Order) *Change {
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
