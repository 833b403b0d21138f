package sqlpool_test

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/register"
)

// Otherwise EndQuarantine would mistake a live candidate with a long TTL for an inactive one.
func TestPresenceIsRefreshedOftenWhateverItsLifetime(t *testing.T) {
	for lifetime, want := range map[time.Duration]int{12 * time.Second: 10, 10 * time.Hour: 6} {
		synctest.Test(t, func(t *testing.T) {
			var presence sqlpool.Presence
			writes := 0
			for range 60 {
				_, err := presence.Refresh("nightly", register.Requester{ID: "a", For: lifetime}, func() (int, error) { writes++; return 1, nil })
				must.Succeed(t, err)
				time.Sleep(time.Second)
			}
			if writes != want {
				t.Errorf("an entry that lasts %v: got %d writes in a minute, want %d", lifetime, writes, want)
			}
		})
	}
}

// TryLead has no subscription whose end would call Forget, and each new Election has a new ID.
func TestPresenceFreesACandidateThatNeverReturns(t *testing.T) {
	var presence sqlpool.Presence
	sqltest.FreesName(t, func(id string) {
		_, _ = presence.Refresh("rebuild", register.Requester{ID: id, For: time.Hour}, func() (int, error) { return 1, nil })
	})
}
