package leaderelection

import (
	"cmp"
	"context"
	"slices"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// At most four store calls of an election are open at a time: three about the
// lease, and one that answers a question or announces. A call that does not
// return when its ctx ends is abandoned but stays open, since it pins one of the
// user's pooled connections; without a bound, a store that hangs would be handed
// them all.
const (
	leaseCalls = 3 // requests.ask has a case for each
	otherCalls = 1
)

// calls is a number of store calls that may be open at once.
type calls chan struct{}

// idle waits until none of the calls is open, or ctx ends.
func (c calls) idle(ctx context.Context) {
	for taken := range cap(c) {
		select {
		case c <- struct{}{}:
		case <-ctx.Done():
			for range taken {
				<-c
			}
			return
		}
	}
	for range cap(c) {
		<-c
	}
}

// requests ask the store for one thing, such as the lease. Nobody can tell a store that is slow from a
// connection that is dead. So a request that isn't answered in time stays open, and the next is sent
// beside it; the first answer counts. That way a connection may take long to be made, and a dead one
// holds nobody up.
//
// All of them belong to one goroutine.
type requests struct {
	open    calls
	waiting []*request // the oldest first
}

// request is one call of the store, and what it returned.
type request struct {
	call  func(context.Context) (contract.State, error)
	limit context.Context // beyond which the answer is worth nothing
	end   context.CancelFunc
	bid   *contract.Bid // nil if it is none
	sent  instant
	at    time.Time // when it was sent, for observers

	state    contract.State
	err      error
	answered chan struct{} // gets an element when the call has returned

	abandoned chan struct{} // closed once nobody waits for the answer any more
	unheard   func()        // called then; may be nil
	late      func()        // called when it comes nevertheless, on the goroutine that waited for it; may be nil
}

func newRequest(limit context.Context, end context.CancelFunc, call func(context.Context) (contract.State, error)) *request {
	return &request{call: call, limit: limit, end: end, answered: make(chan struct{}), abandoned: make(chan struct{})}
}

// within makes a request that may take so long. Its ctx has the values of ctx, and does not end with
// that, which then has no list of its children to keep: ask returns when either does.
func (e *Election) within(ctx context.Context, limit time.Duration, call func(context.Context) (contract.State, error)) *request {
	limited, end := e.machine.WithTimeout(context.WithoutCancel(ctx), limit)
	return newRequest(limited, end, call)
}

// untraced is a ctx without the span of OpenTelemetry that it was given in: each heartbeat would add to that trace,
// for ever. Other values stay, since a driver may need them. A span is known by a method, which needs no import.
type untraced struct{ context.Context }

func (u untraced) Value(key any) any {
	value := u.Context.Value(key)
	if _, isSpan := value.(interface{ IsRecording() bool }); isSpan {
		return nil
	}
	return value
}

// ask sends a request, and returns the next one that is answered: this or an earlier one, and the answer's
// error. It returns no request if none is until patience is over, or the request's limit or ctx ends, even
// if the calls do not return (F04): go-redis, for one, does not interrupt a read that has begun.
func (r *requests) ask(ctx context.Context, next *request, patience <-chan time.Time) (*request, error) {
	if len(r.waiting) == cap(r.open) { // the oldest may be about to be answered
		r.waiting[len(r.waiting)-1].abandon()
		r.waiting = r.waiting[:len(r.waiting)-1]
	}
	open := r.open // nil once it is sent
	defer func() {
		if open != nil {
			next.end()
		}
	}()
	for {
		select {
		case <-r.answer(0): // one case for each of leaseCalls
			return r.take(0)
		case <-r.answer(1):
			return r.take(1)
		case <-r.answer(2):
			return r.take(2)
		case open <- struct{}{}:
			open = nil
			r.waiting = append(r.waiting, next)
			go next.run(r.open)
			continue
		case <-patience:
		case <-next.limit.Done():
		case <-ctx.Done():
		}
		if open != nil {
			return nil, ErrStoreStalled
		}
		return nil, errkind.NoAnswerError{Err: cmp.Or(context.Cause(ctx), context.DeadlineExceeded)}
	}
}

// answer is of the nth that waits, and silent for ever if there is none.
func (r *requests) answer(n int) <-chan struct{} {
	if n < len(r.waiting) {
		return r.waiting[n].answered
	}
	return nil
}

func (r *requests) take(n int) (*request, error) {
	answered := r.waiting[n]
	answered.end()
	r.waiting = slices.Delete(r.waiting, n, n+1)
	return answered, answered.err
}

// abandon waits for no answer any more.
func (r *requests) abandon() {
	for _, waiting := range r.waiting {
		waiting.abandon()
	}
	r.waiting = nil
}

func (r *request) abandon() {
	r.end()
	close(r.abandoned)
	if r.unheard != nil {
		r.unheard()
	}
}

// run makes the call, which counts as open until late has returned.
func (r *request) run(open calls) {
	defer func() { <-open }()
	r.state, r.err = r.call(r.limit)
	select {
	case r.answered <- struct{}{}:
	case <-r.abandoned:
		if r.late != nil {
			r.late()
		}
	}
}

// callOnce sends one request, and waits for its answer alone.
func callOnce(ctx context.Context, open calls, only *request) (contract.State, error) {
	r := requests{open: open}
	defer r.abandon()
	answered, err := r.ask(ctx, only, nil)
	if err != nil {
		return contract.State{}, err
	}
	return answered.state, nil
}

// aside makes calls that no heartbeat waits for, one after another, and says what has come of each.
func (e *Election) aside(call func(context.Context) error, then func(error)) {
	e.announcements.post(func(int) {
		_, err := callOnce(context.Background(), e.otherCalls, e.within(context.Background(), e.timing.heartbeat,
			func(ctx context.Context) (contract.State, error) { return contract.State{}, call(ctx) }))
		then(err)
	})
}
