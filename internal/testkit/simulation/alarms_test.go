package simulation_test

import (
	"cmp"
	"testing"

	"example.com/leaderelection/internal/testkit/simulation"
)

// A job often ends before it reaches the new primary, so only leaders must report most overlaps. For
// the shares in a larger sample, add -v and -seeds.
func TestMostOverlapsOfLeadersAreReported(t *testing.T) {
	var leaders, jobs struct{ overlaps, reported int }
	for seed := range cmp.Or(*seeds, 150) {
		plan := simulation.NewPlan(seed, simulation.Split)
		sum := &leaders
		if plan.JobPer > 0 {
			sum = &jobs
		}
		result := simulation.Run(t, plan, false)
		sum.overlaps += result.Overlaps
		sum.reported += result.ReportedOverlaps
	}
	t.Logf("leaders: %+v, jobs: %+v", leaders, jobs)
	if leaders.reported <= leaders.overlaps/2 {
		t.Errorf("leaders reported %d of %d overlaps, want most", leaders.reported, leaders.overlaps)
	}
}
