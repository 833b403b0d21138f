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
		t.Errorf("backoff = %v, want at most 500ms", got)
	}
}

func TestNotificationBackoffResets(t *testing.T) {
	for after, reset := range map[string]func(*Sleeper){
		"a useful notification":         (*Sleeper).ResetBackoff,
		"a new campaign":                (*Sleeper).Discard,
		"a sleep without notifications": func(h *Sleeper) { _ = h.Sleep(context.Background(), time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			notifications := make(chan contract.Notification, 1)
			h := &Sleeper{Machine: machine.Real{}, Notifications: notifications, idle: 10}
			reset(h)
			notifications <- contract.NotificationVacant
			began := time.Now()
			_ = h.Sleep(t.Context(), time.Hour)
			if time.Since(began) != 0 {
				t.Errorf("after %s, the notification was delayed by %v, want 0", after, time.Since(began))
			}
		})
	}
}

// A closed channel must not wake the sleeper repeatedly.
func TestClosedChannelsDoNotWakeRepeatedly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notifications, death, began := make(chan contract.Notification), make(chan struct{}), time.Now()
		close(notifications)
		close(death)
		h := &Sleeper{Machine: machine.Real{}, Notifications: notifications, LeaderDied: death}
		_, _ = h.Sleep(t.Context(), time.Hour), h.Sleep(t.Context(), time.Minute)
		if time.Since(began) != time.Minute {
			t.Errorf("slept for %v in total, want 1m", time.Since(began))
		}
	})
}
