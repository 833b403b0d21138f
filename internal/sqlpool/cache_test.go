package sqlpool_test

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/sqlpool"
)

func TestCacheKeepsAValueForItsLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lifetime = 61 * time.Second
		var cache sqlpool.Cache[string, int]
		expect := func(key string, want int) {
			t.Helper()
			if got, found := cache.Get(key); got != want || found != (want != 0) {
				t.Errorf("Get(%q) = %d, %t; want %d", key, got, found, want)
			}
		}
		cache.Put("kept", 1, lifetime)
		cache.Put("deleted", 2, lifetime)
		cache.Delete("deleted")
		expect("deleted", 0)
		time.Sleep(lifetime - time.Nanosecond)
		expect("kept", 1)
		time.Sleep(time.Nanosecond)
		expect("kept", 0)
	})
}
