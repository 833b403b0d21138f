package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
)

// termOf returns a term with times in seconds, of which 0 means unknown.
func termOf(number, began, ended int64, reason string) contract.TermRecord {
	t := contract.TermRecord{Term: number, End: contract.End{Reason: reason}}
	if began > 0 {
		t.Began = time.Unix(began, 0)
	}
	if ended > 0 {
		t.Ended = time.Unix(ended, 0)
	}
	return t
}

func describeTimeline(timeline []Segment) string {
	parts := make([]string, 0, len(timeline))
	for _, s := range timeline {
		part := fmt.Sprintf("%s %d: %d-", s.Kind, s.Term, s.From.Unix())
		if !s.To.IsZero() {
			part += fmt.Sprint(s.To.Unix())
		}
		if s.Lapsed {
			part += " lapsed"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

func TestTimeline(t *testing.T) {
	type terms = []contract.TermRecord
	drained := termOf(1, 10, 32, contract.ReasonStopped)
	drained.Drained = 12 * time.Second
	split := termOf(1, 10, 50, contract.ReasonDeposed)
	split.Detail = hooks.TwoLeaders
	secondLeads := contract.State{Leader: &contract.Leader{Term: 2}, TTL: time.Minute}
	for name, test := range map[string]struct {
		state contract.State
		terms terms // oldest first
		want  string
	}{
		"no terms": {},
		"a drain is part of its term": {
			state: secondLeads,
			terms: terms{drained, termOf(2, 33, 0, "")},
			want:  "led 1: 10-32, gap 1: 32-33, led 2: 33-",
		},
		"a crashed leader keeps its last lease, whatever today's lease is": {
			state: secondLeads,
			terms: terms{termOf(1, 10, 40, contract.ReasonExpired), termOf(2, 40, 0, "")},
			want:  "led 1: 10-40 lapsed, gap 1: 40-40 lapsed, led 2: 40-",
		},
		"a free lock": {
			terms: terms{termOf(1, 10, 20, contract.ReasonFinished), termOf(2, 500, 510, contract.ReasonFinished)},
			want:  "led 1: 10-20, idle 1: 20-500, led 2: 500-510, idle 2: 510-",
		},
		"a held lock": {
			state: secondLeads,
			terms: terms{termOf(1, 10, 20, contract.ReasonFinished), termOf(2, 500, 0, "")},
			want:  "led 1: 10-20, idle 1: 20-500, led 2: 500-",
		},
		"an unused lease of a lock": {
			terms: terms{termOf(1, 10, 20, contract.ReasonFinished), termOf(2, 30, 31, contract.ReasonUnused)},
			want:  "led 1: 10-20, idle 1: 20-30, unused 2: 30-31, idle 2: 31-",
		},
		"a shard always needs a leader": {
			state: contract.State{Sharded: &contract.Sharded{}},
			terms: terms{termOf(1, 10, 20, contract.ReasonFinished)},
			want:  "led 1: 10-20, gap 1: 20-",
		},
		"a job after a crash": {
			state: contract.State{Run: &contract.Run{}},
			terms: terms{termOf(1, 10, 20, contract.ReasonDied)},
			want:  "led 1: 10-20 lapsed, idle 1: 20- lapsed",
		},
		"a lost end": {
			state: secondLeads,
			terms: terms{termOf(1, 10, 0, ""), termOf(2, 40, 0, "")},
			want:  "end unknown 1: 10-40, led 2: 40-",
		},
		"trimmed terms": {
			terms: terms{termOf(1, 0, 20, contract.ReasonStopped), termOf(7, 0, 90, contract.ReasonStopped)},
			want:  "start unknown 1: 20-20, start unknown 7: 20-90, gap 7: 90-",
		},
		"another program holds the lock": {
			state: contract.State{Leader: &contract.Leader{}},
			terms: terms{termOf(1, 10, 20, contract.ReasonStopped)},
			want:  "led 1: 10-20",
		},
		"split brain": {
			terms: terms{split, termOf(2, 20, 25, contract.ReasonStopped), termOf(3, 30, 35, contract.ReasonStopped)},
			want:  "led 1: 10-50, led 2: 20-25, overlap 2: 20-25, led 3: 30-35, overlap 3: 30-35, gap 1: 50-",
		},
	} {
		slices.Reverse(test.terms)
		timeline := HistoryOf("nightly", contract.Inspection{State: test.state, Terms: test.terms}).Timeline()
		if got := describeTimeline(timeline); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
