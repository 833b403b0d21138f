package cli

import (
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestGarbageCollectionIsPostponedBrieflyUnlessGOGCIsSet(t *testing.T) {
	const configured = 50
	before := debug.SetGCPercent(configured)
	defer debug.SetGCPercent(before)
	for gogc, want := range map[string]int{"": 200, "50": configured} {
		t.Setenv("GOGC", gogc)
		synctest.Test(t, func(t *testing.T) {
			postponeGarbageCollection()
			if got := debug.SetGCPercent(want); got != want {
				t.Errorf("with GOGC=%q, got %d%% at the start, want %d%%", gogc, got, want)
			}
			time.Sleep(2 * time.Second)
			if got := debug.SetGCPercent(configured); got != configured {
				t.Errorf("with GOGC=%q, got %d%% after the start, want %d%%", gogc, got, configured)
			}
		})
	}
}
