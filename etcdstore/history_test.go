//go:build linux || darwin

package etcdstore

import (
	"testing"
	"time"

	"example.com/leaderelection/register"
)

func TestNextTermKeepsRecentEventsOfOldTerms(t *testing.T) {
	t.Parallel()
	opsIn := func(term int64) (put, deletedUpTo string) {
		change := register.Change{Events: []register.Event{{Kind: "pause"}}}
		change.Term = term
		ops := historyOps("jobs", change)
		return string(ops[0].KeyBytes()), string(ops[len(ops)-1].RangeBytes())
	}
	next, cutoff := opsIn(time.Now().UnixMicro())
	for _, term := range []int64{0, time.Now().Add(-2 * historyRetention).UnixMicro()} {
		if got, _ := opsIn(term); got < cutoff || got > next {
			t.Errorf("an event in term %d has the key %s, want one between %s and %s", term, got, cutoff, next)
		}
	}
}
