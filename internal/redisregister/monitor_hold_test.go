package redisregister

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"
)

// stayBehind leaves the Store on an outdated primary. From then on, each check takes delay, and finds
// a leader only for the election "led".
func (s *checkedStore) stayBehind(delay time.Duration) {
	s.failOver(time.Time{})
	s.run(3 * time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.led = "led"
	s.delay = delay
}

// expectRequests sends a request for each key, all at once.
func (s *checkedStore) expectRequests(wantReplaced string, within time.Duration, keys ...string) {
	s.Helper()
	start := time.Now()
	var requests sync.WaitGroup
	for _, key := range keys {
		requests.Go(func() {
			got := s.replacedID(s.Context(), key)
			if waited := time.Since(start); got != wantReplaced || waited > within {
				s.Errorf("%s: got the replaced server %q after %v, want %q within %v", key, got, waited, wantReplaced, within)
			}
		})
	}
	requests.Wait()
}

func TestF13WhenAnElectionStartsOnAnOutdatedPrimary(t *testing.T) {
	const latency = 10 * time.Millisecond
	const twoChecks = 2 * latency
	withCheckedStore(t, "there is no successor", func(s *checkedStore) {
		s.run(time.Minute)
		s.expectRequests("", 0, "new")
		if got := s.run(0); got > 0 {
			s.Errorf("got %d checks, want none", got)
		}
	})
	withCheckedStore(t, "it has a leader on the successor", func(s *checkedStore) {
		s.stayBehind(latency)
		s.expectRequests("a", latency, "led", "led")
		s.expectRequests("a", 0, "new")
	})
	withCheckedStore(t, "it starts during a check", func(s *checkedStore) {
		s.stayBehind(latency)
		go s.replacedID(s.Context(), "new")
		time.Sleep(latency / 2)
		s.expectRequests("a", twoChecks, "led")
	})
	withCheckedStore(t, "the Store was idle", func(s *checkedStore) {
		s.stayBehind(latency)
		time.Sleep(time.Hour)
		s.expectRequests("a", latency, "led")
	})
	withCheckedStore(t, "many start, without leaders there", func(s *checkedStore) {
		s.stayBehind(latency)
		shards := make([]string, 1000)
		for i := range shards {
			shards[i] = fmt.Sprint("shard", i)
		}
		s.expectRequests("", twoChecks, shards...)
		s.expectChecksInAMinute(24, 26)
		s.expectReplacedAfter(0, "")
		time.Sleep(time.Minute) // the checks end
	})
	withCheckedStore(t, "the request is canceled", func(s *checkedStore) {
		s.stayBehind(searchTimeout)
		ctx, cancel := context.WithTimeout(s.Context(), latency)
		defer cancel()
		start := time.Now()
		s.replacedID(ctx, "new")
		if waited := time.Since(start); waited != latency {
			s.Errorf("the request waited for %v, want %v", waited, latency)
		}
		time.Sleep(time.Minute) // the checks end
	})
	withCheckedStore(t, "the check hangs", func(s *checkedStore) {
		s.stayBehind(searchTimeout)
		s.expectRequests("", time.Second, "new")
		s.expectRequests("", 0, "new", "jobs")
		time.Sleep(time.Minute) // the checks end
	})
}
