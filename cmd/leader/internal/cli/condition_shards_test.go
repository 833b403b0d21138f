package cli

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// Inspect fails for the election that the test has made unreadable.
func (e *election) Inspect(ctx context.Context, key string, terms int) (contract.Inspection, error) {
	if key == e.unreadable {
		return contract.Inspection{}, &contract.ConfigurationError{Problem: "the record is corrupt"}
	}
	return e.Store.Inspect(ctx, key, terms)
}

// The shard has the index 2, and had its last term in a group of four.
func TestAllViewsAgreeOnWhetherAShardIsLeftOver(t *testing.T) {
	stopped := contract.End{Reason: contract.ReasonStopped}
	for name, test := range map[string]struct {
		shards    int // of the group now, or 0 if it has no record
		end       contract.End
		then      func(group, shard *election)
		condition string
		severity  report.Severity
	}{
		"a smaller group":     {shards: 2, end: stopped, condition: report.LeftOver, severity: report.OK},
		"a failed last term":  {shards: 2, end: contract.End{Reason: contract.ReasonFailed}, condition: report.LeftOver, severity: report.OK},
		"a group that has it": {shards: 3, end: stopped, condition: report.NoLeader, severity: report.Problem},
		"a lost group":        {end: stopped, condition: report.NoLeader, severity: report.Problem},
		"an unreadable group": {
			shards: 2, end: stopped,
			then:      func(group, shard *election) { shard.unreadable = group.self.Key },
			condition: report.NoLeader, severity: report.Problem,
		},
		"a pause": {
			shards: 2, end: stopped,
			then:      func(_, shard *election) { shard.submit(contract.RequestPause, "") },
			condition: report.Paused, severity: report.Warning,
		},
		"a leader": {
			shards: 2, end: stopped,
			then:      func(_, shard *election) { shard.bid("old") },
			condition: report.Healthy, severity: report.OK,
		},
		"a candidate": {
			shards: 2, end: stopped,
			then: func(_, shard *election) {
				shard.bid("old")
				follower := contract.Bid{Candidate: shard.self, Claim: "follower"}
				follower.ID = "follower"
				follower.Retry = time.Second
				_, err := shard.Acquire(shard.t.Context(), follower)
				must.Succeed(shard.t, err)
				shard.release(stopped)
			},
			condition: report.NoLeader, severity: report.Problem,
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutClock(t, func(t *testing.T, group *election) {
				group.self.Sharding.Shards = 4
				shard := group.shard(2)
				shard.term("old", test.end)
				if test.shards > 0 {
					group.self.Sharding.Shards = test.shards
					group.bid("new")
					shard.shards = []string{group.self.Key} // for the list of elections
				}
				if test.then != nil {
					test.then(group, shard)
				}
				expectShardCondition(t, shard, test.condition, test.severity)
			})
		})
	}
}

func expectShardCondition(t *testing.T, shard *election, name string, severity report.Severity) {
	t.Helper()
	flags := queryFlags{key: shard.self.Key}
	watched, err := flags.snapshotAfter(t.Context(), shard, report.Snapshot{})
	must.Succeed(t, err)
	list, err := listOf(t.Context(), shard, new(readProgress))
	must.Succeed(t, err)
	listed := list.Elections[slices.IndexFunc(list.Elections, func(s report.Status) bool { return s.Election == flags.key })]
	answer, check := shard.askDoctor()
	row, opened := shard.askDashboard()
	for view, got := range map[string]report.Condition{
		"watch":               watched.Status.Condition,
		"list":                listed.Condition,
		"doctor":              *answer.Condition,
		"dashboard's list":    row,
		"dashboard's details": opened,
	} {
		if got.Name != name || got.Severity != severity {
			t.Errorf("%s: got %+v, want %s (%s)", view, got, name, severity)
		}
	}
	if name == report.LeftOver && (check.Status != doctor.OK || !strings.Contains(answer.Do, "leader forget --key "+flags.key)) {
		t.Errorf("doctor: got %s and the advice %q, want OK and leader forget", check.Status, answer.Do)
	}
}
