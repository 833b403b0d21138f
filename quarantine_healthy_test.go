package leaderelection_test

import (
	"context"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

func TestAHealthyElectionHasNoWaitToEnd(t *testing.T) {
	for lockTTL, watch := range map[time.Duration]time.Duration{ttl: 0, time.Minute: 0, 5 * time.Minute: heartbeat + time.Second, time.Hour: heartbeat + time.Second} {
		inFakeTime(t, lockTTL.String(), func(t *testing.T) {
			store := memstore.New()
			leader := newCandidateWith(t, store, leaderelection.Config{InstanceID: "good", LockTTL: lockTTL}).start(t)
			pass(time.Second / 2)
			for _, othersAreGone := range []bool{false, true} {
				began := time.Now()
				wait, err := operator(store).EndQuarantine(t.Context(), othersAreGone)
				if took := time.Since(began); err != nil || wait.Remaining != 0 || took > watch {
					t.Errorf("got %+v, %v after %v, want no wait and no error within %v", wait, err, took, watch)
				}
			}
			leader.mustLead(t)
		})
	}
}

// The operator must not be told that there is no wait, because it lasts for ten more minutes.
func TestALeaderThatHasJustDiedIsNotHealthy(t *testing.T) {
	inFakeTime(t, "10m in place of 10s", func(t *testing.T) {
		store := memstore.New()
		newCandidateWith(t, store, leaderelection.Config{InstanceID: "typo", LockTTL: 10 * time.Minute}).start(t).crash()
		_, err := operator(store).EndQuarantine(t.Context(), true)
		mustSay(t, err, "typo was active")

		impatient, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		_, err = operator(store).EndQuarantine(impatient, true)
		mustSay(t, err, "typo was active")

		for _, after := range []time.Duration{time.Minute, 8 * time.Minute} { // the second leaves less than a minute
			pass(after)
			began := time.Now()
			_, err = operator(store).EndQuarantine(t.Context(), false)
			must.Be(t, err, leaderelection.ErrOthersMayLead)
			if took := time.Since(began); took != 0 {
				t.Errorf("waited %v for a leader that has been inactive for a minute, want no wait", took)
			}
		}
	})
}
