package bidqueue

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
)

// A busyStore belongs to a process that is busy until isIdle is set.
type busyStore struct {
	contract.Store
	isIdle atomic.Bool
}

func (s *busyStore) IsProcessBusy() bool { return !s.isIdle.Load() }

func join(store contract.Store, n int) (turns []*Turn) {
	for range n {
		turns = append(turns, Join(store))
	}
	return turns
}

func end(turns []*Turn) {
	for _, turn := range turns {
		turn.End(false)
	}
}

// mustHaveStarted fails the test unless exactly the first want turns have started.
func mustHaveStarted(t *testing.T, turns []*Turn, want int) {
	t.Helper()
	synctest.Wait()
	for n, turn := range turns {
		hasStarted := false
		select {
		case <-turn.Ready():
			hasStarted = true
		default:
		}
		if hasStarted != (n < want) {
			t.Fatalf("turn %d has started = %t, want exactly the first %d to have started", n, hasStarted, want)
		}
	}
}

func TestBusyProcessStartsATurnWhenAnotherEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := join(&busyStore{}, Limit+3)
		time.Sleep(time.Second)
		mustHaveStarted(t, turns, Limit)

		turns[Limit].End(false) // it was only waiting
		mustHaveStarted(t, turns[Limit:], 0)
		turns[0].End(false)
		mustHaveStarted(t, turns[Limit+1:], 1)

		end(turns[1:Limit])
		end(turns[Limit+1:])
		if len(queues) > 0 {
			t.Errorf("%d queues are left, want none", len(queues))
		}
	})
}

func TestIdleProcessStartsMoreTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &busyStore{}
		turns := join(store, 4*Limit)
		store.isIdle.Store(true)
		time.Sleep(2 * checkInterval)
		mustHaveStarted(t, turns, 3*Limit)

		// The turns beyond the limit are not replaced.
		store.isIdle.Store(false)
		end(turns[:2*Limit])
		mustHaveStarted(t, turns, 3*Limit)
		end(turns[2*Limit:])
	})
}

func TestLateCheckDoesNotCountAsIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for late, want := range map[time.Duration]bool{maxLateness: true, maxLateness + 1: false} {
			w := idleWatch{isBusy: func() bool { return false }, due: time.Now().Add(-late)}
			if got := w.check(); got != want {
				t.Errorf("check = %t if it is late by %v, want %t", got, late, want)
			}
		}
	})
}

func TestTurnLearnsOfFailuresAfterItHasJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &busyStore{}
		turns := join(store, 3)
		turns[0].End(false)
		if turns[2].FollowsFailure() {
			t.Error("FollowsFailure = true after a success, want false")
		}
		turns[1].End(true)
		later := Join(store)
		if !turns[2].FollowsFailure() || later.FollowsFailure() {
			t.Errorf("FollowsFailure = %t for an earlier turn and %t for a later one, want true and false",
				turns[2].FollowsFailure(), later.FollowsFailure())
		}
		end([]*Turn{turns[2], later})
	})
}

func TestEachStoreHasItsOwnQueue(t *testing.T) {
	type incomparable struct {
		contract.Store
		_ []string
	}
	synctest.Test(t, func(t *testing.T) {
		defer end(join(&busyStore{}, Limit+1))
		others := []*Turn{Join(&busyStore{}), Join(incomparable{})}
		mustHaveStarted(t, others, 2)
		end(others)
	})
}

// This test fails if a release of Go changes the metric.
func TestRunnableGoroutinesAreNoticed(t *testing.T) {
	var spinning sync.WaitGroup
	var isDone atomic.Bool
	for range 4 * runtime.GOMAXPROCS(0) {
		spinning.Go(func() {
			for !isDone.Load() && t.Context().Err() == nil {
				runtime.Gosched()
			}
		})
	}
	await.That(t, "a runnable goroutine", hasRunnableGoroutines)
	isDone.Store(true)
	spinning.Wait()
	await.That(t, "no runnable goroutine", func() bool { return !hasRunnableGoroutines() })
}
