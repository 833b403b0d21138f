package hedge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/waitreason"
)

var errRefused = errors.New("too many connections")

// A response is how a store reacts to one attempt.
type response struct {
	after time.Duration
	err   error
}

func TestAttemptsOfASharedCall(t *testing.T) {
	dead := response{after: 24 * time.Hour}
	fast := response{after: time.Second}
	slow := response{after: 4 * time.Second}
	for name, test := range map[string]struct {
		responses []response // the last one repeats
		returns   []int      // the second in which each of a series of callers returns
		attempts  []string   // the seconds in which each attempt starts and ends; nil if they don't matter
		err       error
	}{
		"a fast store": {
			responses: []response{fast},
			returns:   []int{1, 2},
			attempts:  []string{"0-1", "1-2"},
		},
		"a dead connection, twice": {
			responses: []response{dead, fast, dead, fast},
			returns:   []int{3, 6},
			attempts:  []string{"0-3", "2-3", "3-6", "5-6"},
		},
		"three dead connections": {
			responses: []response{dead, dead, dead, fast},
			returns:   []int{13},
			attempts:  []string{"0-13", "2-7", "7-12", "12-13"},
		},
		"a slow store is hedged only once": {
			responses: []response{slow},
			returns:   []int{4, 8, 12},
			attempts:  []string{"0-4", "2-6", "4-8", "8-12"},
		},
		"a slow store that refuses more connections": {
			responses: []response{{after: 8 * time.Second}, {err: errRefused}},
			returns:   []int{8},
			attempts:  []string{"0-8", "2-2", "7-7"},
		},
		"a dead connection, and new ones take 8s": {
			responses: []response{dead, {after: 8 * time.Second}},
			returns:   []int{38},
		},
		"an error that takes longer than the timeout": {
			responses: []response{{after: 45 * time.Second, err: errRefused}},
			returns:   []int{75},
			err:       errRefused,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &scriptedStore{responses: test.responses, start: time.Now()}
				shared := Shared{Slots: make(Slots, 1), Call: store.call, Timeout: 30 * time.Second}
				for _, want := range test.returns {
					_, err := shared.Do(t.Context())
					if got := store.second(); got != want || !errors.Is(err, test.err) {
						t.Errorf("got %v after %ds, want %v after %ds", err, got, test.err, want)
					}
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				if test.attempts != nil && !slices.Equal(store.attempts, test.attempts) {
					t.Errorf("got the attempts %v, want %v", store.attempts, test.attempts)
				}
			})
		})
	}
}

func TestRefusedHedgeIsSentOnceItIsAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &scriptedStore{responses: []response{{after: 24 * time.Hour}, {after: time.Second}}, start: time.Now()}
		mayHedge := func(bool) bool { return store.second() >= 10 }
		shared := Shared{Slots: make(Slots, 1), Call: store.call, Timeout: 30 * time.Second, MayHedge: mayHedge}
		_, err := shared.Do(t.Context())
		must.Succeed(t, err)
		synctest.Wait()
		if want := []string{"0-11", "10-11"}; !slices.Equal(store.attempts, want) {
			t.Errorf("got the attempts %v, want %v", store.attempts, want)
		}
	})
}

type scriptedStore struct {
	responses []response
	start     time.Time

	mu       sync.Mutex
	attempts []string
}

func (s *scriptedStore) second() int { return int(time.Since(s.start).Seconds()) }

func (s *scriptedStore) call(ctx context.Context) (contract.State, error) {
	s.mu.Lock()
	n := len(s.attempts)
	s.attempts = append(s.attempts, fmt.Sprint(s.second(), "-"))
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.attempts[n] += fmt.Sprint(s.second())
	}()
	r := s.responses[min(n, len(s.responses)-1)]
	select {
	case <-time.After(r.after):
		return contract.State{}, r.err
	case <-ctx.Done():
		return contract.State{}, ctx.Err()
	}
}

func TestHungAttemptPreventsFurtherHedging(t *testing.T) {
	withShared(t, func(t *testing.T, f *sharedFixture) {
		first, _ := f.start(0)
		f.freeSlot()
		<-f.sent
		synctest.Wait()
		f.reply <- errRefused // to the call, which has waited longer than its hedged attempt
		must.Be(t, <-first, errRefused)

		f.start(0)
		time.Sleep(time.Minute)
		if got := len(f.sent); got != 1 {
			t.Errorf("got %d attempts beside the hung one, want 1", got)
		}
	})
}

func TestSharedCallWithoutCallersIsNeitherHedgedNorRepeated(t *testing.T) {
	withShared(t, func(t *testing.T, f *sharedFixture) {
		f.start(time.Second)
		f.freeSlot()
		time.Sleep(2 * f.Timeout)
		f.reply <- context.DeadlineExceeded
		synctest.Wait()
		if got := len(f.sent); got != 0 {
			t.Errorf("got %d more attempts, want none", got)
		}
	})
}

func TestStoreExplainsTheTimeoutOfASharedCall(t *testing.T) {
	withShared(t, func(t *testing.T, f *sharedFixture) {
		queued := errors.New("the request was queued")
		result, _ := f.start(time.Minute)
		waitreason.Set(f.freeSlot(), func(timeout error) error { return errors.Join(queued, timeout) })
		err := <-result
		must.Be(t, err, queued)
		must.Be(t, err, context.DeadlineExceeded)
	})
}
