package wakeup

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
)

// A named successor has only one second to notice that the lease is free.
func TestF21NotificationFloodBackoffIsBounded(t *testing.T) {
	if got := (&Sleeper{idle: math.MaxInt}).backoff(time.Hour); got > time.Second/2 {
		t.Errorf("it listens again after %v", got)
	}
}

func TestNotificationBackoffResets(t *testing.T) {
	for after, mend := range map[string]func(*Sleeper){
		"a useful one":        (*Sleeper).ResetBackoff,
		"a new campaign":      (*Sleeper).Discard,
		"a sleep without any": func(h *Sleeper) { _ = h.Sleep(context.Background(), time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			from := make(chan contract.Hint, 1)
			h := &Sleeper{Machine: machine.Real{}, Notifications: from, idle: 10}
			mend(h)
			from <- contract.HintVacant
			began := time.Now()
			if _ = h.Sleep(t.Context(), time.Hour); time.Since(began) != 0 {
				t.Errorf("after %s, it took %v", after, time.Since(began))
			}
		})
	}
}

// A closed channel must not wake the sleeper repeatedly.
func TestClosedChannelsDoNotWakeRepeatedly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, death, began := make(chan contract.Hint), make(chan struct{}), time.Now()
		close(from)
		close(death)
		h := &Sleeper{Machine: machine.Real{}, Notifications: from, LeaderDied: death}
		if _, _ = h.Sleep(t.Context(), time.Hour), h.Sleep(t.Context(), time.Minute); time.Since(began) != time.Minute {
			t.Errorf("it slept for %v", time.Since(began))
		}
	})
}
