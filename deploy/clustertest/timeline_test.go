package clustertest

import (
	"testing"
	"time"
)

// The drills' verdicts are only as good as this analysis.
func TestTimeline(t *testing.T) {
	for _, test := range []struct {
		name    string
		steps   []string // pod, term and milliseconds
		overlap bool
		gap     time.Duration // since 100 ms
	}{
		{"handover", []string{"b 2 400", "a 1 0", "a 1 90", "b 2 450"}, false, 310 * time.Millisecond},
		{"gap before the drill", []string{"a 1 0", "a 1 90", "a 1 110"}, false, 20 * time.Millisecond},
		{"old leader continues", []string{"a 1 100", "b 2 110", "a 1 120"}, true, 10 * time.Millisecond},
		{"two pods in one term", []string{"a 1 100", "b 1 110", "a 1 120"}, true, 10 * time.Millisecond},
		{"two pods with one name", []string{"a 1 100", "a 2 110", "a 1 120"}, true, 10 * time.Millisecond},
	} {
		logs := "time stdout F WORK other c 9 105\ntime stderr F unrelated\n"
		for _, step := range test.steps {
			logs += "time stdout F WORK e " + step + "\n"
		}
		steps := parseTimelines(logs + "time stdout F WORK e truncated 3 1")["e"]
		if err := steps.checkExclusive(); (err != nil) != test.overlap || len(steps) != len(test.steps) {
			t.Errorf("%s: got %d steps and error %v, want %d steps and overlap %v", test.name, len(steps), err, len(test.steps), test.overlap)
		}
		if got := steps.since(time.UnixMilli(100)).longestGap(); got != test.gap {
			t.Errorf("%s: longest gap is %v, want %v", test.name, got, test.gap)
		}
	}
}
