package register

import (
	"errors"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

func TestShardMembersAreAddedOrRejected(t *testing.T) {
	whole := contract.Sharding{Shards: 4}
	led := func(as contract.Sharding, members ...string) Record {
		return Record{Term: 1, Holder: "leader", Lease: time.Second, Sharded: &contract.Sharded{Sharding: as, Term: 1, Members: members}}
	}
	for name, test := range map[string]struct {
		entry             Entry
		as                contract.Sharding
		enrolled, refused bool
	}{
		"a newcomer":                       {entry: Entry{Record: led(whole, "other")}, as: whole, enrolled: true},
		"a member":                         {entry: Entry{Record: led(whole, "a")}, as: whole},
		"another number":                   {entry: Entry{Record: led(whole)}, as: contract.Sharding{Shards: 8}, refused: true},
		"a follower of a shard":            {as: contract.Sharding{Of: "ingest", Shards: 4}},
		"another program has the lock":     {entry: Entry{Record: led(whole), Foreign: &Lock{Holder: "old"}}, as: whole, refused: true},
		"our own lock has lost its record": {entry: Entry{Foreign: &Lock{Holder: "leader"}}, as: whole},
		"our own lock was written anew":    {entry: Entry{Record: led(whole), Foreign: &Lock{Holder: "leader"}}, as: whole},
	} {
		bid := contract.Bid{Candidate: contract.Candidate{ID: "a", Sharding: test.as}}
		change, _, _ := addMember(bid)(test.entry)
		if err := test.entry.checkSharding(bid); (change != nil) != test.enrolled || errors.Is(err, contract.ErrOtherShards) != test.refused {
			t.Errorf("%s: got %+v, %v, want added %t, rejected %t", name, change, err, test.enrolled, test.refused)
		}
	}
}
