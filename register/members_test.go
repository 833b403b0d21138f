package register

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// group is the entry of a group of shards, to which a test applies one request after another.
type group struct {
	*testing.T
	Entry
}

func newGroup(t *testing.T) *group {
	sharded := &contract.Sharded{Sharding: contract.Sharding{Shards: 2}, Term: 7}
	return &group{t, Entry{Record: Record{Term: 7, Sharded: sharded}, Now: time.Unix(1000, 0)}}
}

// apply applies a rule, checks whether it writes, and checks that it leaves its input unmodified.
func (g *group) apply(rule Rule, wantWrite bool) {
	g.Helper()
	before, _ := Marshal(g.Record)
	change, _, err := rule(g.Entry)
	if after, _ := Marshal(g.Record); err != nil || (change != nil) != wantWrite || string(after) != string(before) {
		g.Fatalf("got the change %+v, %v, want a write: %t; the input went from %s to %s", change, err, wantWrite, before, after)
	}
	if change != nil {
		g.Record = change.Record
	}
}

func bidOf(id string, report contract.Report) Rule {
	return addMember(contract.Bid{Candidate: contract.Candidate{ID: id, Sharding: contract.Sharding{Shards: 2}}, Report: report})
}

var (
	firstRun = contract.Report{Run: "first"}
	rollCall = contract.Order{Kind: contract.OrderRollCall}
)

func crashOf(id string) Rule {
	return Steer(contract.Order{Kind: contract.OrderStrikeOff, Member: id, Crashed: true})
}

func TestMemberWritesOnlyWhenItsEntryChanges(t *testing.T) {
	g := newGroup(t)
	joined := g.Now
	g.apply(bidOf("a", firstRun), true)
	g.Now = g.Now.Add(time.Minute)
	g.apply(bidOf("a", firstRun), false)
	failing := contract.Report{Run: "first", Failing: "1"}
	g.apply(bidOf("a", failing), true)
	g.apply(Steer(rollCall), true)
	g.apply(Steer(contract.Order{Kind: contract.OrderCheckIn, Member: "a", Report: failing}), true)
	want := contract.Sharded{
		Sharding: g.Sharded.Sharding, Term: 7, Members: []string{"a"}, Called: []string{}, RollCalls: 1,
		Details: []contract.Member{{ID: "a", Report: failing, Joined: joined, RollCall: 1}},
	}
	if !reflect.DeepEqual(*g.Sharded, want) {
		t.Errorf("got %+v, want %+v", *g.Sharded, want)
	}
}

func TestNumberedRollCallHappensOnce(t *testing.T) {
	g, first := newGroup(t), contract.Order{Kind: contract.OrderRollCall, RollCall: 1}
	g.apply(Steer(first), true)
	g.apply(Steer(first), false)
}

func TestMemberThatHasAnsweredIsNotRemovedAsCrashed(t *testing.T) {
	g := newGroup(t)
	g.apply(bidOf("a", firstRun), true)
	g.apply(crashOf("a"), false)
	g.apply(Steer(rollCall), true)
	g.apply(crashOf("a"), true)
	if s := g.Sharded; len(s.Called)+len(s.Details) > 0 || len(s.Crashes) != 1 {
		t.Errorf("got %+v, want no member and one crash", s)
	}
}

func TestCrashesAreTheLastTwoDistinctStarts(t *testing.T) {
	g := newGroup(t)
	start := g.Now
	for i, id := range []string{"a", "b", "c", "c's twin"} {
		g.Now = start.Add(time.Duration(min(i, 2))*time.Minute + time.Duration(i)*time.Millisecond)
		g.apply(bidOf(id, firstRun), true)
	}
	g.apply(bidOf("v0.3.0", contract.Report{}), true)
	g.apply(Steer(rollCall), true)
	for _, id := range []string{"c", "v0.3.0", "c's twin", "a"} {
		g.apply(crashOf(id), true)
	}
	g.apply(bidOf("b", contract.Report{Run: "second"}), true) // a restart under the same ID
	want := []time.Time{start.Add(time.Minute + time.Millisecond), start.Add(2*time.Minute + 2*time.Millisecond)}
	if !slices.Equal(g.Sharded.Crashes, want) {
		t.Errorf("the crashes are %v, want %v", g.Sharded.Crashes, want)
	}
}

func TestDetailsOfAMemberThatAnOldReleaseRemovedAreDropped(t *testing.T) {
	g := newGroup(t)
	g.apply(bidOf("a", firstRun), true)
	g.apply(bidOf("b", firstRun), true)
	g.Sharded.Members = nil
	g.apply(bidOf("a", contract.Report{Run: "second"}), true)
	if s := g.Sharded; len(s.Details) != 1 || len(s.Crashes) > 0 {
		t.Errorf("got %+v, want one member and no crash", s)
	}
}

func TestOnlyTheCurrentBalancerWritesThePlan(t *testing.T) {
	g, plan := newGroup(t), &contract.Plan{Members: []string{"a"}, Owners: "aa"}
	g.apply(bidOf("a", firstRun), true)
	g.apply(bidOf("b", firstRun), true)
	g.apply(Steer(contract.Order{Kind: contract.OrderPlan, Term: 6, Plan: plan}), false)
	g.apply(Steer(contract.Order{Kind: contract.OrderPlan, Term: 7}), false)
	g.apply(Steer(contract.Order{Kind: contract.OrderPlan, Term: 7, Plan: plan}), true)
	if s := g.Sharded; s.Plan != plan || !s.Details[0].Planned || s.Details[1].Planned {
		t.Errorf("got %+v, want the plan, with only a planned", s)
	}
	g.Sharded = nil
	g.apply(Steer(contract.Order{Kind: contract.OrderPlan, Term: 7, Plan: plan}), false)
	g.apply(Steer(rollCall), false)
}

func TestFullGroupAddsNoMember(t *testing.T) {
	g := newGroup(t)
	g.apply(bidOf(strings.Repeat("a", maxShardedSize/3), firstRun), true)
	g.apply(bidOf(strings.Repeat("b", maxShardedSize/3), firstRun), false)
}

func TestBackoffStopsGrowingAtMaxRest(t *testing.T) {
	now := time.Unix(1000, 0)
	for maxRest, want := range map[time.Duration]time.Duration{0: 8 * time.Second, 5 * time.Second: 5 * time.Second, time.Minute: 8 * time.Second} {
		e := Entry{Record: Record{Claim: "claim", Brief: 3}, Now: now}
		change, _, _ := Release(contract.Lease{Claim: "claim"}, contract.End{Rest: time.Second, MaxRest: maxRest}, "")(e)
		if got := change.Pause.Until.Sub(now); got != want {
			t.Errorf("with MaxRest %v the backoff is %v, want %v", maxRest, got, want)
		}
	}
}
