// Package batch lets concurrent calls to one server share round trips.
package batch

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Trips are round trips to one server. Calls that come while one is in flight
// wait for its end, and then share the next one: so ten thousand heartbeats take a
// hundred packets, and a single one waits for nobody.
type Trips[T any] struct {
	Exchange func(ctx context.Context, batch []*T) // makes a round trip, and writes the answers into the calls
	Places   chan struct{}                         // for round trips at once, each of which takes one of the user's connections
	Most     int                                   // calls in a round trip
	Patience time.Duration                         // how long a call waits for a round trip to end before it begins another

	mu      sync.Mutex
	waiting []*call[T]    // in the order in which they came
	sending bool          // a round trip will begin that takes those who wait
	latest  chan struct{} // closed when the latest round trip has ended, or its time is over; nil before the first
}

type call[T any] struct {
	value T // what is asked, and answered
	ctx   context.Context
	stays bool          // it is the most patient one of its round trip; Trips.mu guards it
	done  chan struct{} // closed when the answer is there
}

// Do makes a call, and returns it with its answer. If ctx ends before, it returns the cause, and what is not sent by
// then never is. Only the most patient call of a round trip waits on: its caller has to know that a connection is kept.
func (t *Trips[T]) Do(ctx context.Context, value T) (answered T, err error) {
	c := &call[T]{ctx: ctx, value: value, done: make(chan struct{})}
	t.mu.Lock()
	if !t.sending && len(t.Places) == 0 && ctx.Err() == nil {
		// No round trip is in flight, so this goroutine makes one and saves two goroutine switches.
		// It takes no other call along, whose later deadline would keep it from returning.
		t.Places <- struct{}{}
		ended := make(chan struct{})
		t.latest = ended
		t.mu.Unlock()
		t.exchange(ctx, []*call[T]{c}, ended)
		return c.value, nil
	}
	t.waiting = append(t.waiting, c)
	t.sendSoon()
	t.mu.Unlock()
	select {
	case <-c.done:
	case <-ctx.Done():
		if t.leaves(c) {
			return answered, context.Cause(ctx)
		}
		<-c.done
	}
	return c.value, nil
}

// leaves takes a call out of those that wait, and reports whether it may return.
func (t *Trips[T]) leaves(c *call[T]) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(t.waiting, c); i >= 0 {
		t.waiting = slices.Delete(t.waiting, i, i+1)
	}
	return !c.stays
}

// sendSoon has those who wait sent, unless that will happen anyway. mu is held.
func (t *Trips[T]) sendSoon() {
	if len(t.waiting) > 0 && !t.sending {
		t.sending = true
		go t.send(t.latest)
	}
}

// send makes a round trip once the latest one has ended, or has taken longer than Patience.
func (t *Trips[T]) send(latest <-chan struct{}) {
	if latest != nil {
		select {
		case <-latest:
		case <-time.After(t.Patience):
		}
	}
	t.Places <- struct{}{}
	ended := make(chan struct{})
	batch, ctx := t.take(ended)
	t.exchange(ctx, batch, ended)
}

// exchange makes a round trip in a place that the caller has taken. It frees the place and closes ended.
func (t *Trips[T]) exchange(ctx context.Context, batch []*call[T], ended chan struct{}) {
	leave := sync.OnceFunc(func() { <-t.Places; close(ended) })
	defer leave()
	if len(batch) == 0 {
		return // all have left
	}
	if deadline, limited := ctx.Deadline(); len(batch) > 1 { // one call's cancellation must not end the others
		if ctx = context.Background(); limited {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, deadline)
			defer cancel()
		}
	}
	defer context.AfterFunc(ctx, leave)() // it holds up nobody whose calls have any time left
	values := make([]*T, len(batch))
	for i, c := range batch {
		values[i] = &c.value
	}
	t.Exchange(ctx, values)
	for _, c := range batch {
		close(c.done)
	}
}

// take returns the calls of the round trip that ends with ended, and the ctx of the most patient one.
func (t *Trips[T]) take(ended chan struct{}) ([]*call[T], context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := min(len(t.waiting), t.Most)
	batch := slices.Clone(t.waiting[:n])
	t.waiting = slices.Delete(t.waiting, 0, n)
	t.sending, t.latest = false, ended
	t.sendSoon()
	if n == 0 {
		return nil, nil
	}
	patient := slices.MaxFunc(batch, func(a, b *call[T]) int { return a.deadline().Compare(b.deadline()) })
	patient.stays = true
	return batch, patient.ctx
}

func (c *call[T]) deadline() time.Time {
	if deadline, limited := c.ctx.Deadline(); limited {
		return deadline
	}
	return time.Unix(1<<40, 0) // later than any
}
