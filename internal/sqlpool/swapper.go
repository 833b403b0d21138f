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
	// NoLockExpected is for the first attempt. If several writes share the statement, it must skip
	// a locked row. A statement for a single write may wait for the row.
	NoLockExpected LockMode = iota
	// SkipLock is for a row that was locked a moment ago. The statement must not wait for the row.
	SkipLock
	// WaitForLock demands a separate statement that waits for the row. That statement does not
	// count toward the [Limiter]'s limit on concurrent statements.
	WaitForLock
)

// An Attempt tries once to write a record. It returns the entry as it is afterward, also if it did
// not write the record. After an error, written must be false.
type Attempt func(LockMode) (now register.Entry, written bool, err error)

// Swapper builds a compare-and-swap from statements that skip locked rows.
type Swapper struct {
	load   Load
	waiter chan struct{} // a semaphore for the one write that may wait for a lock
}

// A Load function reads an entry, like the method of a [register.Register].
type Load func(ctx context.Context, key string, by register.Requester) (register.Entry, error)

// NewSwapper returns a Swapper for the records that load reads.
func NewSwapper(load Load) *Swapper { return &Swapper{load: load, waiter: make(chan struct{}, 1)} }

// Swap repeats attempt until it has written the change, or the record has another version.
//
// It also repeats an attempt that the [Limiter] has interrupted (canceled) because it seemed to
// hang. If the record has another version by then, the outcome is unknown: the interrupted attempt
// may have written it, possibly without waiting for a synchronous replica. Swap then returns
// [ErrInterrupted]. A renewal gets a conflict instead, because the leader simply renews again, and
// counts only a confirmed write (F07 in docs/design/failures.md).
func (s *Swapper) Swap(ctx context.Context, key string, change register.Change, attempt Attempt) (register.Entry, bool, error) {
	now, written, err := s.retryWhileLocked(ctx, change.Version, attempt)
	if !errors.Is(err, ErrInterrupted) {
		return now, written, err
	}
	err = repeatWhileInterrupted(ctx, func() error {
		// The interrupted attempt has often been committed, so read the record before writing
		// again. A write with an outdated version would fail only after its batch has committed,
		// which takes long on a slow disk.
		now, err = s.load(ctx, key, register.Requester{})
		if err == nil && now.Version == change.Version {
			now, written, err = s.retryWhileLocked(ctx, change.Version, attempt)
		}
		return err
	})
	isRenewal := change.Leads && len(change.Events) == 0
	if err == nil && !written && !isRenewal {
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
		// At first, turn is nil, so the select only pauses. Once the pauses have reached their
		// maximum, the write waits for the row's lock instead, unless another write is already
		// doing so.
		var turn chan struct{}
		if pause == maxLockPause {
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
	// Release the semaphore when ctx is canceled even if the attempt does not return, because
	// lib/pq cannot interrupt a read from a dead connection.
	stop := context.AfterFunc(ctx, release)
	defer stop()
	return attempt(WaitForLock)
}

func explainLock(timeout error) error {
	return fmt.Errorf("another session holds a lock on the election's row, for example in an open transaction or a slow commit: %w", timeout)
}
