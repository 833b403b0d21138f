package simulation

import (
	"slices"
	"testing"
	"testing/synctest"
)

// Result is the outcome of running a plan.
type Result struct {
	Violations []Violation
	Timeline   []string // the timeline, if requested

	Overlaps         int // the number of terms that were seen to overlap a later term
	ReportedOverlaps int // how many of them ended with ErrSplitBrain
}

// Run executes a plan. It needs t for fake time, but does not fail the test.
func Run(t *testing.T, plan Plan, tell bool) Result {
	t.Helper()
	var result Result
	synctest.Test(t, func(*testing.T) {
		w := newWorld(plan, tell)
		w.run()
		result = Result{Violations: w.violations, Timeline: inOrder(w.story)}
		result.Overlaps, result.ReportedOverlaps = w.alarms.count()
	})
	return result
}

// Shrink removes as many faults as possible while the plan still violates a guarantee. A plan
// without violations is returned unchanged.
func Shrink(t *testing.T, plan Plan) Plan {
	t.Helper()
	for i := 0; i < len(plan.Faults); {
		smaller := plan
		smaller.Faults = slices.Delete(slices.Clone(plan.Faults), i, i+1)
		if Fails(t, smaller) {
			plan = smaller
			i = 0
		} else {
			i++
		}
	}
	return plan
}

// Fails reports whether the plan violates a guarantee. It tries several times, because the seed
// does not control races between goroutines within one instant.
func Fails(t *testing.T, plan Plan) bool {
	t.Helper()
	for range 3 {
		if len(Run(t, plan, false).Violations) > 0 {
			return true
		}
	}
	return false
}
