// Package wakeup implements the sleep of a candidate, which a notification from the store can end
// early. Notifications affect only speed, never safety.
package wakeup

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
)

// Sleep waits for d by the timers of a machine, or for the end of ctx, whose error
// it returns.
func Sleep(ctx context.Context, on machine.Machine, d time.Duration) error {
	if d <= 0 {
		return ctx.Err() // and no timer: one that is due at once can crash Go 1.26.8 in a synctest bubble under -race
	}
	fired, stop := on.NewTimer(d)
	defer stop()
	select {
	case <-ctx.Done():
	case <-fired:
	}
	return ctx.Err()
}

// Sleeper waits, and hears what may end its sleep early.
type Sleeper struct {
	On      machine.Machine
	From    <-chan contract.Hint // nil is silent for ever
	Death   <-chan struct{}      // is closed when the leader is dead
	Doubt   <-chan struct{}      // gets an element when the leader has to ask whether it still leads
	Stagger time.Duration        // how long it sleeps on where others may have the same reason to wake
	idle    int                  // how many in a row woke the sleeper, without telling it anything new
}

// Forget drops a hint that has come already: what is worth an attempt is made now.
func (h *Sleeper) Forget() {
	h.idle = 0
	select {
	case _, open := <-h.From:
		if !open {
			h.From = nil
		}
	default:
	}
}

// Useful notes that the last hint has led to news.
func (h *Sleeper) Useful() { h.idle = 0 }

// Order waits for d, or until the leader is told that it is asked for something, which it
// then returns.
func (h *Sleeper) Order(ctx context.Context, d time.Duration) (ordered bool, err error) {
	hint, err := h.next(ctx, d, contract.HintOrder)
	return hint == contract.HintOrder, err
}

// Sleep waits for d, for a hint, or for the end of ctx, whose error it returns.
func (h *Sleeper) Sleep(ctx context.Context, d time.Duration) error {
	pause := h.backoff(d)
	if err := Sleep(ctx, h.On, pause); err != nil {
		return err
	}
	hint, err := h.wait(ctx, d-pause)
	if err == nil && hint == contract.HintMissed && h.Stagger > 0 {
		// So have all candidates that lost their connections, or their leader, together.
		idle := h.idle
		_, err = h.wait(ctx, min(h.Stagger, d-pause))
		h.idle = max(h.idle, idle) // also if it was that wait which woke it
	}
	return err
}

// noHint is the hint of a wait that nothing ended early.
const noHint contract.Hint = -1

// wait returns the hint that ended it.
func (h *Sleeper) wait(ctx context.Context, d time.Duration) (contract.Hint, error) {
	hint, err := h.next(ctx, d, contract.HintElected)
	switch {
	case hint != noHint:
		h.idle++
	case err == nil:
		h.idle = 0
	}
	return hint, err
}

// next returns the next hint that is worth as much as least, noHint if d has passed or ctx has ended before.
func (h *Sleeper) next(ctx context.Context, d time.Duration, least contract.Hint) (contract.Hint, error) {
	if d <= 0 {
		return noHint, ctx.Err() // as in Sleep
	}
	fired, stop := h.On.NewTimer(d)
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return noHint, ctx.Err()
		case <-fired:
			return noHint, ctx.Err()
		case <-h.Doubt:
			return noHint, ctx.Err()
		case <-h.Death:
			h.Death = nil
			return contract.HintMissed, ctx.Err() // nothing is said of a death, either
		case hint, open := <-h.From:
			switch {
			case !open:
				h.From = nil
			case hint >= least:
				return hint, ctx.Err()
			}
		}
	}
}

// longestBackoff is less than a store keeps a vacancy for a candidate that was named.
const longestBackoff = 250 * time.Millisecond

// backoff is how much of a sleep of d hints don't end: nothing normally, and more and more
// while they tell nothing new, so that a flood of them makes no hot loop (F21). One such hint
// is usual: it says that the watch was established. A hint that comes meanwhile waits in its
// channel.
func (h *Sleeper) backoff(d time.Duration) time.Duration {
	if h.idle < 2 {
		return 0
	}
	return min(time.Millisecond<<min(h.idle-2, 20), d/8, longestBackoff)
}
