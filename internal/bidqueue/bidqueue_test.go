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

// A loadedStore belongs to a process with the given number of runnable goroutines.
type loadedStore struct {
	contract.Store
	runnable atomic.Int32
}

func (s *loadedStore) RunnableGoroutines() int { return int(s.runnable.Load()) }

func newLoadedStore(runnable int32) *loadedStore {
	s := &loadedStore{}
	s.runnable.Store(runnable)
	return s
}

// many is a number of runnable goroutines that explains a wait of seconds.
const many = 1000

func join(store contract.Store, n int) (turns []*Turn) {
	for range n {
		turns = append(turns, Join(store, false))
	}
	return turns
}

func end(turns []*Turn) {
	for _, turn := range turns {
		turn.End()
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
		turns := join(newLoadedStore(many), Limit+3)
		time.Sleep(time.Second)
		mustHaveStarted(t, turns, Limit)

		turns[Limit].End() // it was only waiting
		mustHaveStarted(t, turns[Limit:], 0)
		turns[0].End()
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
		store := newLoadedStore(many)
		turns := join(store, 4*Limit)
		store.runnable.Store(0)
		time.Sleep(2 * checkInterval)
		mustHaveStarted(t, turns, 3*Limit)

		// The turns beyond the limit are not replaced.
		store.runnable.Store(many)
		end(turns[:2*Limit])
		mustHaveStarted(t, turns, 3*Limit)
		end(turns[2*Limit:])
	})
}

func TestFewRunnableGoroutinesExplainOnlyAShortWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const patience = 2 * checksPerGoroutine * checkInterval
		turns := join(newLoadedStore(2), 4*Limit)
		time.Sleep(patience)
		mustHaveStarted(t, turns, Limit)
		turns[0].End() // the wait starts again
		time.Sleep(patience)
		mustHaveStarted(t, turns, Limit+1)
		time.Sleep(patience + checkInterval)
		mustHaveStarted(t, turns, 2*Limit+1)
		end(turns[1:])
	})
}

func TestLateCheckDoesNotCountAsIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for late, want := range map[time.Duration]bool{maxLateness: true, maxLateness + 1: false} {
			w := cpuWatch{runnable: func() int { return 0 }, due: time.Now().Add(-late)}
			if got := w.hasRoom(); got != want {
				t.Errorf("hasRoom = %t if the check is late by %v, want %t", got, late, want)
			}
		}
	})
}

func TestOverdueTurnsGoFirstInTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newLoadedStore(many)
		turns := join(store, Limit+1)
		waiting := []*Turn{Join(store, true), Join(store, true), turns[Limit]}
		for n := range waiting {
			turns[n].End()
			mustHaveStarted(t, waiting, n+1)
		}
		end(turns[len(waiting):Limit])
		end(waiting)
	})
}

func TestEachStoreHasItsOwnQueue(t *testing.T) {
	type incomparable struct {
		contract.Store
		_ []string
	}
	synctest.Test(t, func(t *testing.T) {
		defer end(join(newLoadedStore(many), Limit+1))
		others := []*Turn{Join(newLoadedStore(many), false), Join(incomparable{}, false)}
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
	await.That(t, "a runnable goroutine", func() bool { return runnableGoroutines() > 0 })
	isDone.Store(true)
	spinning.Wait()
	await.That(t, "no runnable goroutine", func() bool { return runnableGoroutines() == 0 })
}
