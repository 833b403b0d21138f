package sqlpool

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/leaderelection/internal/errkind"
)

// Turns limits how many calls of a Store run at once, so that any number of elections share a few
// connections. The zero value is ready to use.
//
// A call on a connection that has gone silent would keep its turn until its deadline, which is 30 s
// for a bid. So while calls are waiting, Turns interrupts those that are overdue, which makes the
// driver close their connections, and repeats each of them once.
type Turns struct {
	mu      sync.Mutex
	running []*turn // oldest first
	urgent  []*turn // waiting: calls of leaders, and of candidates that may be the next leader
	normal  []*turn // waiting: all others

	watching bool          // checkOverdue is scheduled
	answered time.Time     // when a call last returned without being canceled
	slowest  time.Duration // a decaying maximum of how long such calls took
}

type turn struct {
	granted chan struct{}
	started time.Time
	cancel  context.CancelCauseFunc
}

const (
	// MaxRunning is how many calls run at once.
	MaxRunning = 6
	maxNormal  = MaxRunning - 1 // one turn is reserved for urgent calls

	minOverdue    = 500 * time.Millisecond
	checkInterval = minOverdue / 5
)

// ErrInterrupted is the error of a call that was canceled so that other calls could run. Its
// outcome is unknown.
var ErrInterrupted error = errkind.NoAnswerError{Err: errors.New("the call was canceled because other calls were waiting for a connection")}

// Do waits for a turn and runs call, which must be safe to repeat. Urgent calls go first.
func (t *Turns) Do(ctx context.Context, urgent bool, call func(context.Context) error) error {
	err := t.once(ctx, urgent, call)
	if errors.Is(err, ErrInterrupted) {
		err = t.once(ctx, urgent, call)
	}
	return err
}

// Swap is an urgent Do for a compare-and-swap, which reports whether it has written.
//
// If a repeated swap finds another version, the interrupted attempt may have written it, possibly
// without waiting for a synchronous replica. So the outcome is unknown then.
func (t *Turns) Swap(ctx context.Context, swap func(context.Context) (bool, error)) (swapped bool, err error) {
	attempts := 0
	err = t.Do(ctx, true, func(ctx context.Context) (err error) {
		attempts++
		swapped, err = swap(ctx)
		return err
	})
	if err == nil && !swapped && attempts > 1 {
		return false, ErrInterrupted
	}
	return swapped, err
}

func (t *Turns) once(ctx context.Context, urgent bool, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	mine := &turn{granted: make(chan struct{}), cancel: cancel}
	t.enqueue(mine, urgent)
	// The turn ends with the context even if the call does not return: lib/pq cannot interrupt a read.
	stop := context.AfterFunc(ctx, func() { t.end(mine, false) })
	defer func() {
		stop()
		t.end(mine, ctx.Err() == nil)
	}()

	select {
	case <-mine.granted:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	err := call(ctx)
	if err != nil && errors.Is(context.Cause(ctx), ErrInterrupted) {
		return ErrInterrupted
	}
	return err
}

func (t *Turns) enqueue(mine *turn, urgent bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if urgent {
		t.urgent = append(t.urgent, mine)
	} else {
		t.normal = append(t.normal, mine)
	}
	t.grant()
}

// end removes a turn, whether it is running or waiting. To repeat it does nothing.
func (t *Turns) end(mine *turn, answered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if answered {
		t.answered = time.Now()
		t.slowest = max(t.answered.Sub(mine.started), t.slowest*3/4)
	}
	for _, list := range []*[]*turn{&t.running, &t.urgent, &t.normal} {
		if i := slices.Index(*list, mine); i >= 0 {
			*list = slices.Delete(*list, i, i+1)
			break
		}
	}
	t.grant()
}

// grant gives free turns to the newest calls, which have the most time left. t.mu must be held.
func (t *Turns) grant() {
	for _, queue := range []struct {
		waiting *[]*turn
		limit   int
	}{{&t.urgent, MaxRunning}, {&t.normal, maxNormal}} {
		for len(t.running) < queue.limit && len(*queue.waiting) > 0 {
			last := len(*queue.waiting) - 1
			next := (*queue.waiting)[last]
			*queue.waiting = slices.Delete(*queue.waiting, last, last+1)
			next.started = time.Now()
			t.running = append(t.running, next)
			close(next.granted)
		}
	}
	if t.hasWaiters() && !t.watching {
		t.watching = true
		time.AfterFunc(checkInterval, t.checkOverdue)
	}
}

func (t *Turns) hasWaiters() bool { return len(t.urgent)+len(t.normal) > 0 }

// checkOverdue interrupts overdue calls for as long as others are waiting.
//
// A slow server looks like a silent connection, and reconnecting would only slow it down further.
// So the oldest call is never interrupted, and its duration raises the limit when it returns. Until
// some call returns, the limit grows with the silence, as a backoff.
func (t *Turns) checkOverdue() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.watching = t.hasWaiters(); !t.watching {
		return
	}
	silence := min(time.Since(t.answered), time.Since(t.running[0].started))
	limit := max(minOverdue, 2*t.slowest, silence/4)
	for _, running := range t.running[1:] {
		if time.Since(running.started) >= limit {
			running.cancel(ErrInterrupted)
		}
	}
	time.AfterFunc(checkInterval, t.checkOverdue)
}
