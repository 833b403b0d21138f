package sharding

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

func TestInvalidPlanAssignsNothing(t *testing.T) {
	for _, owners := range []string{"", "a", "aba", "ac", "a!"} {
		if owner, standby := decodePlan(contract.Plan{Members: []string{"x", "y"}, Owners: owners}, 2).assigned(0); owner+standby != "" {
			t.Errorf("the plan %q assigns shard 0 to %q and %q, want no assignment", owners, owner, standby)
		}
	}
}

func isEven(counts map[string]int, members int) bool {
	loads := slices.Collect(maps.Values(counts))
	loads = append(loads, make([]int, members-len(loads))...)
	return slices.Max(loads)-slices.Min(loads) <= 1
}

func TestSpreadIsEvenWithoutAnyOneMember(t *testing.T) {
	for shards := 1; shards <= 30; shards++ {
		for size := 2; size <= 8; size++ {
			members := strings.Split("abcdefgh"[:size], "")
			planned := decodePlan(rebalance(make([]holder, shards), members), shards)
			for gone := range members {
				l := lineup{plan: planned, live: slices.Delete(slices.Clone(members), gone, gone+1)}
				counts := map[string]int{}
				for shard := range shards {
					first, second := l.candidates(shard)
					counts[first]++
					if first == second || second == "" && len(l.live) > 1 {
						t.Fatalf("the candidates of shard %d are %q and %q, want two different ones", shard, first, second)
					}
				}
				if !isEven(counts, len(l.live)) {
					t.Fatalf("%d shards without %s: the loads are %v, want an even spread", shards, members[gone], counts)
				}
			}
		}
	}
}

func TestRebalanceMovesIdleShardsFirst(t *testing.T) {
	holders := []holder{{"y", true}, {"y", true}, {"y", false}, {"gone", true}}
	if got := rebalance(holders, []string{"x", "y"}).Owners; got != "bbaa" {
		t.Errorf("the owners are %q, want bbaa", got)
	}
	holders = []holder{{"x", true}, {"gone", true}}
	if got := rebalance(holders, []string{"x", "y"}).Owners; got != "ab" {
		t.Errorf("after a member has gone, the owners are %q, want ab", got)
	}
}

func TestLineupWithoutAPlanIsEven(t *testing.T) {
	l, pairs := lineup{live: []string{"a", "b", "c", "d"}}, map[string]int{}
	for shard := range 24 {
		first, second := l.candidates(shard)
		pairs[first+second]++
	}
	if len(pairs) != 12 || !isEven(pairs, 12) {
		t.Errorf("the pairs of candidates are %v, want each pair of a to d twice", pairs)
	}
}

func TestFailingMemberIsReplacedOnlyAsTheSecondCandidate(t *testing.T) {
	l := lineup{plan: decodePlan(contract.Plan{Members: []string{"a", "b"}, Owners: "a"}, 1), live: []string{"a", "b", "c", "d"}}
	for _, test := range []struct {
		failing map[string]string
		want    string
	}{
		{map[string]string{"a": "0", "b": "1 10"}, "ab"},
		{map[string]string{"b": "1 0"}, "ac"},
		{map[string]string{"a": "*", "b": "0", "c": "*"}, "ad"},
		{map[string]string{"b": "*", "c": "*", "d": "*"}, "ab"},
	} {
		l.failing = test.failing
		if first, second := l.candidates(0); first+second != test.want {
			t.Errorf("with the reports %v, the candidates are %s and %s, want %s", test.failing, first, second, test.want)
		}
	}
}

// v0.4.0 bids for a shard on the first two members in line that do not report it as failing, and
// then on those that do. bench/shards runs the real release.
func TestOneCandidateIsTheSameAsInV040(t *testing.T) {
	members := []string{"a", "b", "c", "d", "e"}
	planned := decodePlan(rebalance(make([]holder, 7), members[:4]), 7)
	for dead := range 1<<len(members) - 1 {
		for failing := range 1 << len(members) {
			l := lineup{plan: planned, failing: map[string]string{}}
			for n, id := range members {
				if dead>>n&1 == 0 {
					l.live = append(l.live, id)
				}
				if failing>>n&1 == 1 {
					l.failing[id] = allFailing
				}
			}
			for shard := range 7 {
				owner, standby := planned.assigned(shard)
				others := slices.DeleteFunc(slices.Clone(l.live), func(id string) bool { return id == owner || id == standby })
				old := slices.DeleteFunc(append([]string{owner, standby}, rotated(others, shard)...), func(id string) bool { return !slices.Contains(l.live, id) })
				slices.SortStableFunc(old, func(a, b string) int { return len(l.failing[a]) - len(l.failing[b]) })
				// A second candidate that reports the shard may have no room, and then does not bid.
				if first, second := l.candidates(shard); old[0] != first && (old[0] != second || l.failing[second] != "") {
					t.Fatalf("with %+v, shard %d has the candidates %q and %q, want %s to bid", l, shard, first, second, old[0])
				}
			}
		}
	}
}

func TestLargeGroupKeepsItsPlanNextToThePreviousRelease(t *testing.T) {
	for shards, want := range map[int]bool{1000: true, 3200: false} {
		sharded := &contract.Sharded{}
		for n := range 30 {
			sharded.Members = append(sharded.Members, fmt.Sprint("m", n))
		}
		v := &view{group: group{*leaderelection.DefaultConfig(), shards}}
		if got := v.next(contract.State{Sharded: sharded}, time.Now(), time.Now()).isMixed(); got != want {
			t.Errorf("with %d shards, isMixed is %t, want %t", shards, got, want)
		}
	}
}
