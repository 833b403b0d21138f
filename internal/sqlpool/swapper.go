package sqlpool

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"example.com/leaderelection/internal/waitreason"
	"example.com/leaderelection/register"
)

// The pauses between attempts to write a locked row.
const (
	minLockPause = 10 * time.Millisecond
	maxLockPause = 320 * time.Millisecond
)

// A LockMode says how an attempt to write treats a locked row.
type LockMode int

const (
	// NoLockExpected is for the first attempt. Its statement must skip a locked row if it is shared.
	NoLockExpected LockMode = iota
	// SkipLock is for a row that was locked a moment ago. The statement must not wait for the row.
	SkipLock
	// WaitForLock demands a separate statement that waits for the row. It takes no slot of the Limiter.
	WaitForLock
)

// An Attempt tries once to write a record. It returns the entry as it is afterward, also if it did
// not write the record.
type Attempt func(LockMode) (now register.Entry, written bool, err error)

// Swapper builds a compare-and-swap from statements that skip locked rows. The zero value is ready
// to use.
type Swapper struct {
	once   sync.Once
	waiter chan struct{} // a semaphore for the one write that may wait for a lock
}

// Swap repeats attempt until it has written the record, or the record no longer has the given version.
//
// It also repeats an interrupted attempt once. If the record is then not written, Swap returns
// [ErrInterrupted], because the outcome is unknown: the interrupted attempt may have changed the
// version itself, possibly without waiting for a synchronous replica.
func (s *Swapper) Swap(ctx context.Context, version string, attempt Attempt) (register.Entry, bool, error) {
	now, written, err := s.retryWhileLocked(ctx, version, attempt)
	if !errors.Is(err, ErrInterrupted) {
		return now, written, err
	}
	now, written, err = s.retryWhileLocked(ctx, version, attempt)
	if err == nil && !written {
		err = ErrInterrupted
	}
	return now, written, err
}

// retryWhileLocked pauses between attempts, so that a locked row occupies no connection. The lock
// usually belongs to another instance that is about to commit.
func (s *Swapper) retryWhileLocked(ctx context.Context, version string, attempt Attempt) (register.Entry, bool, error) {
	mode := NoLockExpected
	for pause := minLockPause; ; pause = min(2*pause, maxLockPause) {
		now, written, err := attempt(mode)
		if err != nil || written || now.Version != version {
			return now, written, err
		}
		mode = SkipLock
		waitreason.Set(ctx, explainLock)
		var turn chan struct{} // nil while a pause is more promising than waiting for the lock
		if pause == maxLockPause {
			s.once.Do(func() { s.waiter = make(chan struct{}, 1) })
			turn = s.waiter
		}
		select {
		case turn <- struct{}{}:
			return s.waitForLock(ctx, attempt)
		case <-time.After(pause):
		case <-ctx.Done():
			return now, false, explainLock(context.Cause(ctx))
		}
	}
}

// waitForLock makes the last attempt, and releases s.waiter.
func (s *Swapper) waitForLock(ctx context.Context, attempt Attempt) (register.Entry, bool, error) {
	release := sync.OnceFunc(func() { <-s.waiter })
	defer release()
	stop := context.AfterFunc(ctx, release) // lib/pq cannot interrupt a read
	defer stop()
	return attempt(WaitForLock)
}

func explainLock(timeout error) error {
	return fmt.Errorf("another session holds a lock on the election's row, for example in an open transaction or a slow commit: %w", timeout)
}
