package sqlpool_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

func TestRepeatedSwapThatFindsAnotherVersionHasAnUnknownOutcome(t *testing.T) {
	for writes, want := range map[bool]error{true: nil, false: sqlpool.ErrInterrupted} {
		attempts := 0
		_, swapped, err := new(sqlpool.Swapper).Swap(t.Context(), "old", func(sqlpool.LockMode) (register.Entry, bool, error) {
			attempts++
			if attempts == 1 {
				return register.Entry{}, false, sqlpool.ErrInterrupted
			}
			return register.Entry{Version: "new"}, writes, nil
		})
		if swapped != writes || !errors.Is(err, want) {
			t.Errorf("got %v, %v; want %v, %v", swapped, err, writes, want)
		}
	}
}

// For example, a policy or a trigger silently drops the write.
func TestSwapThatNeverWritesEndsAfterWaitingForTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var modes []sqlpool.LockMode
		_, swapped, err := new(sqlpool.Swapper).Swap(ctx, "old", func(mode sqlpool.LockMode) (register.Entry, bool, error) {
			modes = append(modes, mode)
			return register.Entry{Version: "old"}, false, nil
		})
		modes = slices.Compact(modes)
		want := []sqlpool.LockMode{sqlpool.NoLockExpected, sqlpool.SkipLock, sqlpool.WaitForLock}
		if swapped || err != nil || !slices.Equal(modes, want) {
			t.Errorf("got %v, %v after the modes %v; want false, nil after %v", swapped, err, modes, want)
		}
	})
}

func TestOneSwapAtATimeWaitsForALock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var swapper sqlpool.Swapper
		var waits, explained atomic.Int32
		var swaps sync.WaitGroup
		swap := func(timeout time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, _, err := swapper.Swap(ctx, "old", func(mode sqlpool.LockMode) (register.Entry, bool, error) {
				if mode == sqlpool.WaitForLock {
					waits.Add(1)
					time.Sleep(time.Hour) // like lib/pq on a dead connection
				}
				return register.Entry{Version: "old"}, false, nil
			})
			if errors.Is(err, context.DeadlineExceeded) && strings.Contains(err.Error(), "holds a lock") {
				explained.Add(1)
			}
		}
		for range 2 {
			swaps.Go(func() { swap(3 * time.Second) })
			time.Sleep(time.Second)
			for range 4 {
				swaps.Go(func() { swap(time.Second) })
			}
			time.Sleep(4 * time.Second)
		}
		swaps.Wait()
		if waits.Load() != 2 || explained.Load() != 8 {
			t.Errorf("in two rounds, %d swaps waited and %d reported the lock; want 2 and 8", waits.Load(), explained.Load())
		}
	})
}

func TestSwapsTakeTheirTurnsWithoutAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var swapper sqlpool.Swapper
		var swaps sync.WaitGroup
		start := time.Now()
		for range 100 {
			swaps.Go(func() {
				_, _, _ = swapper.Swap(t.Context(), "old", func(mode sqlpool.LockMode) (register.Entry, bool, error) {
					time.Sleep(ms)
					return register.Entry{Version: "old"}, mode == sqlpool.WaitForLock, nil
				})
			})
		}
		swaps.Wait()
		if got := time.Since(start); got > time.Second {
			t.Errorf("100 swaps that each wait 1ms for a lock took %v, want at most 1s", got)
		}
	})
}
