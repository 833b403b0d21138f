package machine_test

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"example.com/leaderelection/internal/machine"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The other methods of Machine are exercised by every election test.
func TestBothClocksAdvance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mono, wall := machine.Real{}.Clocks()
		time.Sleep(2 * time.Second)
		monoAfter, wallAfter := machine.Real{}.Clocks()
		if passed := [2]int64{monoAfter - mono, wallAfter - wall}; passed != [2]int64{2e9, 2e9} {
			t.Errorf("after 2s, the clocks advanced by %v ns, want 2e9 each", passed)
		}
	})
}
