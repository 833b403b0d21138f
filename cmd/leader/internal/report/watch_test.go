package report

import (
	"slices"
	"testing"
	"time"
)

func TestChanges(t *testing.T) {
	t.Parallel()
	end := time.Now()
	ongoing, over := []pastTerm{{Term: 7, ID: "first"}}, []pastTerm{{Term: 7, ID: "first", Ended: &end, Reason: "stopped"}}
	led := Snapshot{Status: Status{State: "led", Leader: &Leader{ID: "first", Term: 7}}, History: History{Terms: ongoing}}
	vacant := Snapshot{Status: Status{State: "vacant"}, History: History{Terms: ongoing}}
	later := Snapshot{Status: vacant.Status, History: History{Terms: over}}
	job := func(next NextRun) Snapshot { return Snapshot{Status: Status{State: "vacant", Next: &next}} }
	fine, late, planned := job(NextRun{}), job(NextRun{Overdue: true}), job(NextRun{Due: new(time.Date(2027, 1, 4, 2, 0, 0, 0, time.UTC))})
	for name, test := range map[string]struct {
		last, now Snapshot
		want      []string
	}{
		"term ends before the history records it": {led, vacant, []string{"no leader"}},
		"history records the end":                 {vacant, later, []string{"first is no longer the leader (stopped)"}},
		"end was already reported":                {later, later, nil},
		"job becomes overdue":                     {fine, late, []string{"the next run is overdue"}},
		"job is still overdue":                    {late, late, nil},
		"overdue job has run":                     {late, fine, nil},
		"job gets a next time":                    {fine, planned, []string{"the next run is due at 2027-01-04 02:00:00Z"}},
		"job keeps its next time":                 {planned, planned, nil},
	} {
		if changes := Changes(test.last, test.now, false); !slices.Equal(changes, test.want) {
			t.Errorf("%s: got %q, want %q", name, changes, test.want)
		}
	}
}
