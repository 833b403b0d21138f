package simulation

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMonotonicClockIsStoppedThroughoutASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine("a", 2, nil)
		mustRead := func(when string, wantMono, wantWall time.Duration) {
			t.Helper()
			mono, wall := m.Clocks()
			gotMono := time.Duration(mono)
			gotWall := time.Unix(0, wall).Sub(m.began)
			if gotMono != wantMono || gotWall != wantWall {
				t.Errorf("%s: the monotonic and wall clocks are at %v and %v, want %v and %v",
					when, gotMono, gotWall, wantMono, wantWall)
			}
		}
		time.Sleep(time.Second)
		m.pause(true)
		time.Sleep(time.Second)
		mustRead("during the suspension", 2*time.Second, 4*time.Second)
		m.resume(func() {})
		time.Sleep(time.Second)
		mustRead("after the suspension", 4*time.Second, 6*time.Second)
	})
}

func TestTimeAwakeExcludesPausesAndSuspensions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine("a", 2, nil)
		for _, suspends := range []bool{false, true} {
			time.Sleep(time.Second)
			m.pause(suspends)
			time.Sleep(time.Minute)
			m.resume(func() {})
		}
		time.Sleep(time.Second)
		if got, want := m.timeAwake(), 3*time.Second; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
