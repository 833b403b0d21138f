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
				l := lineup{plan: planned, trusted: slices.Delete(slices.Clone(members), gone, gone+1)}
				counts := map[string]int{}
				for shard := range shards {
					first, second := l.candidates(shard)
					if counts[first]++; first == second || second == "" && len(l.trusted) > 1 {
						t.Fatalf("the candidates of shard %d are %q and %q, want two different ones", shard, first, second)
					}
				}
				if !isEven(counts, len(l.trusted)) {
					t.Fatalf("%d shards without %s: the loads are %v, want an even spread", shards, members[gone], counts)
				}
			}
		}
	}
}

func TestLineupWithoutAPlanIsEven(t *testing.T) {
	l, pairs := lineup{trusted: []string{"a", "b", "c", "d"}, probation: []string{"e"}}, map[string]int{}
	for shard := range 24 {
		first, second := l.candidates(shard)
		pairs[first+second]++
	}
	if len(pairs) != 12 || !isEven(pairs, 12) {
		t.Errorf("the pairs of candidates are %v, want each pair of a to d twice", pairs)
	}
}

func TestFailingMembersComeLast(t *testing.T) {
	l := lineup{plan: decodePlan(contract.Plan{Members: []string{"a", "b"}, Owners: "a"}, 1), trusted: []string{"a", "b"}, probation: []string{"c"}}
	for want, failing := range map[string]map[string]string{
		"ab": {"a": encodeFailing([]int{10, 1})},
		"bc": {"a": encodeFailing([]int{1, 0})},
		"ca": {"a": "0", "b": encodeFailing([]int{1, 2, 3, 4, 5, 6, 7, 8, 9})},
	} {
		l.failing = failing
		if first, second := l.candidates(0); first+second != want {
			t.Errorf("with the reports %v, the candidates are %s and %s, want %s", failing, first, second, want)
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
