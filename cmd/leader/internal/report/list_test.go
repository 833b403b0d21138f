package report

import (
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// Completed jobs, such as one migration per release, must not bury active elections or overdue
// jobs.
func TestCompletedJobsAreListedLast(t *testing.T) {
	now := time.Unix(1e9, 0)
	job := func(name string, ago, per time.Duration, failed bool) Status {
		run := contract.Run{Began: now.Add(-ago), Ended: now.Add(-ago), Failed: failed}
		return StatusOf(name, contract.Inspection{
			State: contract.State{Now: now, Run: &run},
			Terms: []contract.TermRecord{{}, {End: contract.End{Done: &contract.Outcome{Per: per}}}}, // the latest was stopped
		})
	}
	const day = 24 * time.Hour
	busy := StatusOf("busy", contract.Inspection{State: contract.State{Now: now, Run: &contract.Run{}, Leader: &contract.Leader{InstanceID: "vm-1"}}})
	all := List{Elections: []Status{
		busy, job("failed", day, day/2, true), job("migrate-v1", 300*day, 365*day, false), job("migrate-v2", 200*day, 365*day, false),
		job("nightly", day, day/2, false), job("removed", 2*day, day/2, false), StatusOf("worker", contract.Inspection{}),
	}}
	var text strings.Builder
	must.Succeed(t, AsTable.Write(&text, all, all.Table))
	var names []string
	for line := range strings.Lines(text.String()) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		names = append(names, name)
	}
	if want := strings.Split("ELECTION busy failed removed worker  COMPLETED nightly migrate-v2 migrate-v1", " "); !slices.Equal(names, want) {
		t.Errorf("got rows %q, want %q:\n%s", names, want, text.String())
	}
	if strings.Count(text.String(), "OVERDUE") != 1 {
		t.Errorf("got\n%s\nwant exactly one overdue job", text.String())
	}
}
