package sharding

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

func TestWhatTheBalancerRemembersOfATaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now, ttl := time.Now(), leaderelection.DefaultLockTTL
		member, given := roll{members: []string{"a"}}, taker{given: now, should: 2, losses: 2}
		for name, test := range map[string]struct {
			roll
			leads        int
			before, want taker
		}{
			"it keeps its shards":     {member, 2, given, given},
			"it has never lost one":   {member, 2, taker{given: now, should: 2}, taker{given: now, should: 2}},
			"it has kept them long":   {member, 1, taker{given: now.Add(-7 * ttl), should: 2, losses: 2}, taker{}},
			"it has lost one":         {member, 1, taker{given: now, should: 2}, taker{losses: 1}},
			"it has lost one again":   {member, 1, given, taker{losses: 3, spared: now.Add(2 * ttl)}},
			"it has gone":             {roll{}, 0, given, taker{}},
			"it has not answered yet": {roll{called: []string{"a"}}, 2, given, given},
		} {
			b := newBalancer(whole{config: *leaderelection.DefaultConfig()})
			b.takers["a"] = test.before
			if b.noteLosses(spread{roll: test.roll, led: map[string][]shard{"a": make([]shard, test.leads)}}); b.takers["a"] != test.want {
				t.Errorf("%s: %+v", name, b.takers["a"])
			}
		}
	})
}

func TestForWhomAShardCounts(t *testing.T) {
	a, pause := &contract.Leader{InstanceID: "a"}, new(contract.Pause)
	for name, test := range map[string]struct {
		state  contract.State
		of     string
		term   int64
		vacant int
	}{
		"led":                    {state: contract.State{Leader: a, Term: 7}, of: "a", term: 7},
		"asked for b":            {state: contract.State{Leader: a, Term: 7, Asked: &contract.StepDown{To: "b"}}, of: "b"},
		"asked for anybody":      {state: contract.State{Leader: a, Term: 7, Asked: new(contract.StepDown)}, vacant: 1},
		"reserved":               {state: contract.State{Heir: "b"}, of: "b"},
		"vacant":                 {vacant: 1},
		"paused":                 {state: contract.State{Pause: pause}},
		"paused, with a leader ": {state: contract.State{Leader: a, Term: 7, Pause: pause}, of: "a"},
	} {
		s := spread{roll: roll{members: []string{"a", "b"}}, led: map[string][]shard{}}
		s.add("key", test.state)
		counts := test.of == "" && len(s.led) == 0 || test.of != "" && slices.Equal(s.led[test.of], []shard{{"key", test.term}})
		if !counts || s.vacant != test.vacant || s.isSettled() != (test.vacant == 0) {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

func TestWhichShardsMove(t *testing.T) {
	for name, test := range map[string]struct {
		terms   []int64
		hasLost bool
		want    []int64
	}{
		"the youngest":                  {[]int64{0, 1, 2, 3}, false, []int64{3, 2}},
		"the oldest after a loss":       {[]int64{0, 1, 2, 3}, true, []int64{1, 2}},
		"none that can't":               {[]int64{0, 0, 0, 3}, false, []int64{3}},
		"none that can't, after a loss": {[]int64{0, 0, 0, 3}, true, []int64{3}},
	} {
		s := spread{led: map[string][]shard{}}
		for _, term := range test.terms {
			s.led["a"] = append(s.led["a"], shard{term: term})
		}
		moves := s.moves([]string{"b"}, func(string) bool { return test.hasLost })
		if !slices.EqualFunc(moves, test.want, func(m move, term int64) bool { return m.term == term }) || len(s.moves(nil, nil)) > 0 || len(s.led) != 1 {
			t.Errorf("%s: %+v", name, moves)
		}
	}
	if moves := new(spread).moves([]string{"b"}, nil); len(moves) > 0 {
		t.Error(moves)
	}
}
