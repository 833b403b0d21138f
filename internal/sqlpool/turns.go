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

	watching bool // checkOverdue is scheduled

	// These describe the calls that returned without being canceled.
	answered time.Time     // when the last one returned
	newest   time.Time     // when the newest one started
	slowest  time.Duration // a decaying maximum of how long they took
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

	// coldCallFactor is about how much longer a call takes if it has to connect, log in and prepare
	// its statement.
	coldCallFactor = 8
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
		if mine.started.After(t.newest) {
			t.newest = mine.started
		}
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
// A slow server looks like silent connections at first, and replacing its connections would cost
// leaders their terms. So a call is interrupted only if a later call has been answered, or if it is
// the youngest, whose turn then probes the next connection. The oldest call is never interrupted, and
// its duration raises the limit when it returns. Until some call returns, the limit grows as a backoff.
func (t *Turns) checkOverdue() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.watching = t.hasWaiters(); !t.watching {
		return
	}
	silence := min(time.Since(t.answered), time.Since(t.running[0].started))
	limit := max(minOverdue, coldCallFactor*t.slowest, silence/4)
	youngest := t.running[len(t.running)-1]
	for _, running := range t.running[1:] {
		if time.Since(running.started) >= limit && (running.started.Before(t.newest) || running == youngest) {
			running.cancel(ErrInterrupted)
		}
	}
	time.AfterFunc(checkInterval, t.checkOverdue)
}
