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

var ofOld = register.Change{Version: "old"}

// finding returns a Swapper whose own loads find the given version.
func finding(version string) *sqlpool.Swapper {
	return sqlpool.NewSwapper(func(context.Context, string, register.Requester) (register.Entry, error) {
		return register.Entry{Version: version}, nil
	})
}

func TestRepeatedSwapThatFindsAnotherVersionHasAnUnknownOutcome(t *testing.T) {
	renewal := register.Change{Version: "old", Leads: true}
	grant := register.Change{Version: "old", Leads: true, Events: []register.Event{{Kind: "begin"}}}
	for name, test := range map[string]struct {
		change       register.Change
		found        string
		writes       bool
		wantAttempts int
		wantErr      error
	}{
		"dead connection":        {change: ofOld, found: "old", writes: true, wantAttempts: 2},
		"written after the load": {change: ofOld, found: "old", wantAttempts: 2, wantErr: sqlpool.ErrInterrupted},
		"slow release":           {change: ofOld, found: "new", wantAttempts: 1, wantErr: sqlpool.ErrInterrupted},
		"slow grant":             {change: grant, found: "new", wantAttempts: 1, wantErr: sqlpool.ErrInterrupted},
		"slow renewal":           {change: renewal, found: "new", wantAttempts: 1},
	} {
		attempts := 0
		_, swapped, err := finding(test.found).Swap(t.Context(), "key", test.change, func(sqlpool.LockMode) (register.Entry, bool, error) {
			attempts++
			if attempts == 1 {
				return register.Entry{}, false, sqlpool.ErrInterrupted
			}
			return register.Entry{Version: "new"}, test.writes, nil
		})
		if swapped != test.writes || !errors.Is(err, test.wantErr) || attempts != test.wantAttempts {
			t.Errorf("%s: got %v, %v after %d attempts; want %v, %v after %d",
				name, swapped, err, attempts, test.writes, test.wantErr, test.wantAttempts)
		}
	}
}

// For example, a policy or a trigger silently drops the write.
func TestSwapThatNeverWritesEndsAfterWaitingForTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var modes []sqlpool.LockMode
		_, swapped, err := finding("old").Swap(ctx, "key", ofOld, func(mode sqlpool.LockMode) (register.Entry, bool, error) {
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
		swapper := finding("old")
		var waits, explained atomic.Int32
		var swaps sync.WaitGroup
		swap := func(timeout time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, _, err := swapper.Swap(ctx, "key", ofOld, func(mode sqlpool.LockMode) (register.Entry, bool, error) {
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
		swapper := finding("old")
		var swaps sync.WaitGroup
		start := time.Now()
		for range 100 {
			swaps.Go(func() {
				_, _, _ = swapper.Swap(t.Context(), "key", ofOld, func(mode sqlpool.LockMode) (register.Entry, bool, error) {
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
