package register

import (
	"encoding/json"
	"slices"
	"time"

	"example.com/leaderelection/contract"
)

// This file maintains the members and the plan of a group of shards; see contract.Sharded. Both
// determine only which instances bid for a shard, so no safety guarantee depends on these rules.

// maxShardedSize limits the JSON encoding of Record.Sharded when a member is added, in bytes. It
// leaves room for the next plan within the smallest limit of any store, the 256 KiB of a Kubernetes
// object's annotations.
const maxShardedSize = 160 << 10

// addMember returns the rule that adds a candidate to the member list of a group of shards. It
// applies after the candidate's request for the lease of the group's election was refused. The rule
// also records the number of shards, even during a quarantine, so that an instance configured with
// a different number gets an error before a leader is elected.
func addMember(bid contract.Bid) Rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		if bid.Sharding.Shards == 0 || bid.Sharding.Of != "" || e.Foreign != nil || e.checkSharding(bid) != nil {
			return nil, contract.Held, nil
		}
		sharded := e.sharded()
		sharded.Sharding = bid.Sharding
		return e.checkIn(sharded, bid.ID, bid.Report), contract.Held, nil
	}
}

// checkIn returns the change that adds the instance id to the group's member list, stores its
// report, and marks it as having answered the current roll call (the check for live members). It
// returns nil if the record is already up to date, or would become too large.
func (e Entry) checkIn(sharded contract.Sharded, id string, report contract.Report) *Change {
	known := detailsOf(sharded, id)
	member := known
	if known.Run != report.Run {
		// A member that stops removes itself, so the previous run under this ID has crashed.
		sharded.Crashes = withCrash(sharded.Crashes, known)
		member = contract.Member{ID: id, Joined: e.Now}
	}
	member.Report, member.RollCall = report, sharded.RollCalls
	if slices.Contains(sharded.Members, id) && (member == known || report.Run == "") {
		return nil
	}
	sharded = withoutMember(sharded, id)
	sharded.Members = append(sharded.Members, id)
	if report.Run != "" {
		sharded.Details = append(sharded.Details, member)
	}
	if text, _ := json.Marshal(sharded); len(text) > maxShardedSize {
		return nil
	}
	return e.changeSharded(sharded)
}

// updateMembers returns the change for a request that updates a group's member list (OrderRollCall,
// OrderStrikeOff or OrderCheckIn), or nil if no change is needed.
func (e Entry) updateMembers(order contract.Order) *Change {
	sharded := e.sharded()
	switch {
	case e.Sharded == nil:
		return nil
	case order.Kind == contract.OrderCheckIn:
		return e.checkIn(sharded, order.Member, order.Report)
	case order.Kind == contract.OrderRollCall:
		if sharded.RollCalls++; order.RollCall != 0 && order.RollCall != sharded.RollCalls {
			return nil
		}
		sharded.Members, sharded.Called = nil, slices.Concat(sharded.Called, sharded.Members)
		return e.changeSharded(sharded)
	case order.Crashed:
		if !slices.Contains(sharded.Called, order.Member) {
			return nil
		}
		sharded.Crashes = withCrash(sharded.Crashes, detailsOf(sharded, order.Member))
	}
	return e.changeSharded(withoutMember(sharded, order.Member))
}

// setPlan applies an OrderPlan, which replaces the assignment of shards to instances. It refuses a
// request from an earlier term, because that outdated plan would undo the assignments made by the
// group's current leader.
func (e Entry) setPlan(order contract.Order) (*Change, contract.Verdict, error) {
	if e.Sharded == nil || order.Plan == nil || order.Term != e.Term {
		return nil, contract.Lost, nil
	}
	sharded := e.sharded()
	sharded.Plan, sharded.Details = order.Plan, slices.Clone(sharded.Details)
	for i, member := range sharded.Details {
		sharded.Details[i].Planned = slices.Contains(order.Plan.Members, member.ID)
	}
	return e.changeSharded(sharded), contract.Granted, nil
}

func (e Entry) changeSharded(sharded contract.Sharded) *Change {
	c := e.change()
	c.Sharded = &sharded
	return c
}

// detailsOf returns the details of a listed member, or the zero Member if there are none.
func detailsOf(sharded contract.Sharded, id string) contract.Member {
	i := slices.IndexFunc(sharded.Details, func(member contract.Member) bool { return member.ID == id })
	if i < 0 || !isListed(sharded, id) {
		return contract.Member{}
	}
	return sharded.Details[i]
}

func isListed(sharded contract.Sharded, id string) bool {
	return slices.Contains(sharded.Members, id) || slices.Contains(sharded.Called, id)
}

// withoutMember returns a copy of sharded that does not list id. It also drops the Details entries
// of any other members that are no longer listed. Those entries remain when an instance running
// v0.3.0 removes a member, because that version does not update Details.
func withoutMember(sharded contract.Sharded, id string) contract.Sharded {
	isID := func(other string) bool { return other == id }
	sharded.Members = slices.DeleteFunc(slices.Clone(sharded.Members), isID)
	sharded.Called = slices.DeleteFunc(slices.Clone(sharded.Called), isID)
	sharded.Details = slices.DeleteFunc(slices.Clone(sharded.Details), func(member contract.Member) bool { return !isListed(sharded, member.ID) })
	return sharded
}

// withCrash returns the new value of Sharded.Crashes after the given member has crashed. Crashes of
// members that started less than a second apart count as one crash, because neither member can be a
// restart of the other.
func withCrash(crashes []time.Time, member contract.Member) []time.Time {
	if member.Run == "" || slices.ContainsFunc(crashes, func(joined time.Time) bool { return joined.Sub(member.Joined).Abs() < time.Second }) {
		return crashes
	}
	crashes = append(slices.Clone(crashes), member.Joined)
	slices.SortFunc(crashes, time.Time.Compare)
	return crashes[max(0, len(crashes)-2):]
}
