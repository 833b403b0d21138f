package leaderelection

import (
	"cmp"
	"context"
	"slices"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// An election has at most four store calls in flight: three for the lease, and one for queries and
// announcements. A call that does not return when its context is canceled is abandoned, but keeps
// its slot, because it still occupies one of the user's pooled connections. Without this limit, a
// hung store would exhaust the pool.
const (
	maxLeaseCalls = 3 // requests.send has a select case for each
	maxOtherCalls = 1
)

// callSlots is a semaphore that limits concurrent store calls.
type callSlots chan struct{}

// awaitIdle waits until no call is in flight, or ctx is canceled.
func (c callSlots) awaitIdle(ctx context.Context) {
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

// requests is a set of hedged store calls with the same purpose, such as renewing the lease. A slow
// store cannot be distinguished from a dead connection, so a request that is not answered in time
// stays in flight while another is sent in parallel, and the first response wins. This tolerates
// slow connection setup without letting a dead connection block the election.
//
// A requests value must be used by a single goroutine.
type requests struct {
	slots   callSlots
	pending []*request // oldest first
}

// storeCall is a call of a store method.
type storeCall func(context.Context) (contract.State, error)

// request is one store call and its result.
type request struct {
	call   storeCall
	ctx    context.Context // canceled when the response is no longer useful
	cancel context.CancelFunc
	bid    *contract.Bid // nil unless the request is a bid
	sent   instant
	at     time.Time // the send time, for observers

	state     contract.State
	err       error
	completed chan struct{} // receives a value when the call has returned

	abandoned      chan struct{} // closed when the caller stops waiting
	onAbandon      func()        // optional; called when the request is abandoned
	onLateResponse func()        // optional; called on the call's goroutine if it returns after that
}

func newRequest(ctx context.Context, cancel context.CancelFunc, call storeCall) *request {
	return &request{call: call, ctx: ctx, cancel: cancel, completed: make(chan struct{}), abandoned: make(chan struct{})}
}

// requestWithTimeout creates a request with the given timeout. The request's context has the values
// of ctx but is not canceled with it, which avoids registering a child context for every request.
// Instead, send watches both contexts.
func (e *Election) requestWithTimeout(ctx context.Context, timeout time.Duration, call storeCall) *request {
	limited, cancel := e.machine.WithTimeout(context.WithoutCancel(ctx), timeout)
	return newRequest(limited, cancel, call)
}

// untraced is a context that hides its parent's OpenTelemetry span, because heartbeats would
// otherwise extend that trace forever. Other values are kept, since a database driver may need
// them. A span is recognized by its IsRecording method, which avoids importing OpenTelemetry.
type untraced struct{ context.Context }

func (u untraced) Value(key any) any {
	value := u.Context.Value(key)
	if _, isSpan := value.(interface{ IsRecording() bool }); isSpan {
		return nil
	}
	return value
}

// send sends a new request (next) to the store while earlier requests may still be pending. It
// waits for whichever request completes first, and returns that request and its error.
//
// It returns a nil request and an error if timeout fires first, or if ctx or next.ctx is canceled.
// In those cases send does not wait for the store calls to return, because they may ignore
// cancellation (F04 in docs/design/failures.md); go-redis, for example, does not interrupt a read
// in progress.
func (r *requests) send(ctx context.Context, next *request, timeout <-chan time.Time) (*request, error) {
	if len(r.pending) == cap(r.slots) { // replace the newest, because the oldest may be about to complete
		r.pending[len(r.pending)-1].abandon()
		r.pending = r.pending[:len(r.pending)-1]
	}
	slots := r.slots // set to nil once the request is sent
	defer func() {
		if slots != nil {
			next.cancel()
		}
	}()
	for {
		select {
		case <-r.completion(0): // one case per call slot (maxLeaseCalls)
			return r.take(0)
		case <-r.completion(1):
			return r.take(1)
		case <-r.completion(2):
			return r.take(2)
		case slots <- struct{}{}:
			slots = nil
			r.pending = append(r.pending, next)
			go next.run(r.slots)
			continue
		case <-timeout:
		case <-next.ctx.Done():
		case <-ctx.Done():
		}
		if slots != nil {
			return nil, ErrStoreStalled
		}
		return nil, errkind.NoAnswerError{Err: cmp.Or(context.Cause(ctx), context.DeadlineExceeded)}
	}
}

// completion returns the channel on which the nth pending request completes. If there is no such
// request, it returns nil, which blocks forever.
func (r *requests) completion(n int) <-chan struct{} {
	if n < len(r.pending) {
		return r.pending[n].completed
	}
	return nil
}

func (r *requests) take(n int) (*request, error) {
	answered := r.pending[n]
	answered.cancel()
	r.pending = slices.Delete(r.pending, n, n+1)
	return answered, answered.err
}

// abandon stops waiting for all pending requests.
func (r *requests) abandon() {
	for _, req := range r.pending {
		req.abandon()
	}
	r.pending = nil
}

func (r *request) abandon() {
	r.cancel()
	close(r.abandoned)
	if r.onAbandon != nil {
		r.onAbandon()
	}
}

// run makes the store call and delivers the result. If the request has been abandoned, run calls
// onLateResponse instead, before freeing the call slot.
func (r *request) run(slots callSlots) {
	defer func() { <-slots }()
	r.state, r.err = r.call(r.ctx)
	select {
	case r.completed <- struct{}{}:
	case <-r.abandoned:
		if r.onLateResponse != nil {
			r.onLateResponse()
		}
	}
}

// callOnce sends a single request, without hedging, and waits for its response.
func callOnce(ctx context.Context, slots callSlots, req *request) (contract.State, error) {
	r := requests{slots: slots}
	defer r.abandon()
	answered, err := r.send(ctx, req, nil)
	if err != nil {
		return contract.State{}, err
	}
	return answered.state, nil
}

// callAsync queues a store call to run in the background, so that heartbeats do not wait for it.
// Queued calls run one at a time, and each passes its result to onDone.
func (e *Election) callAsync(call func(context.Context) error, onDone func(error)) {
	e.asyncCalls.post(func(int) {
		_, err := callOnce(context.Background(), e.otherSlots, e.requestWithTimeout(context.Background(), e.timing.heartbeat,
			func(ctx context.Context) (contract.State, error) { return contract.State{}, call(ctx) }))
		onDone(err)
	})
}
