package servertest

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyARunThatFailsDuringAStallIsRepeated(t *testing.T) {
	defer func(original func() time.Duration) { timeWaited = original }(timeWaited)
	for name, test := range map[string]struct {
		waits time.Duration // for a CPU, in each run
		ok    bool
		want  int
	}{
		"a failure on an idle machine": {time.Millisecond, false, 1},
		"a failure during a stall":     {time.Second, false, 3},
		"a success during a stall":     {time.Second, true, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var waited time.Duration
			timeWaited = func() time.Duration { return waited }
			runs := 0
			ok := RepeatIfStalled(3, func() bool {
				runs++
				waited += test.waits
				return test.ok
			})
			if runs != test.want || ok != test.ok {
				t.Errorf("%s: got %d runs and %v, want %d and %v", name, runs, ok, test.want, test.ok)
			}
		})
	}
}
