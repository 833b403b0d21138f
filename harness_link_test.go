package leaderelection_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
)

// link is one candidate's connection to the shared store. Tests use it to inject network faults.
type link struct {
	contract.Store // the same store, for methods that are not subject to faults
	store          *memstore.Store

	hints watch // if set, replaces the store's Watch
	crowd int   // the number of candidates that the store reports
	pool  int   // the number of connections that the application itself has used up

	unblock chan struct{} // closed when the test ends, to release hung calls

	mu       sync.Mutex
	faults   map[operation]fault   // applied to every call
	once     map[operation][]fault // applied to the next calls, one each
	requests []request
	open     int
	mostOpen int
}

type watch func(ctx context.Context, key, id string) <-chan contract.Hint

type operation string

const (
	acquire  operation = "acquire"
	renew    operation = "renew"
	release  operation = "release"
	read     operation = "read"
	announce operation = "announce"
	retract  operation = "retract"
)

var everything = []operation{acquire, renew, release, read, announce, retract}

// request records one call to the store.
type request struct {
	operation operation
	sent      time.Time
	claim     string
	bid       contract.Bid
}

// fault intercepts one call from a candidate to the store. It can call execute at any time, and any
// number of times, to run the call on the store. If it returns an error, the candidate receives
// that error instead of the store's response.
type fault func(ctx context.Context, execute func()) error

func (l *link) UsedUp() int { return l.pool }

func newLink(t *testing.T, store *memstore.Store) *link {
	l := &link{Store: store, store: store, faults: map[operation]fault{}, once: map[operation][]fault{}, unblock: make(chan struct{})}
	t.Cleanup(func() { close(l.unblock) })
	return l
}

// errBroken is a generic, unclassified error.
var errBroken = errors.New("connection reset by peer")

// failing returns a fault that fails with err without reaching the store.
func failing(err error) fault {
	return func(context.Context, func()) error { return err }
}

// blackHole drops the request and returns when the context is canceled.
func blackHole(ctx context.Context, _ func()) error {
	<-ctx.Done()
	return ctx.Err()
}

// answerLost executes the request but drops the response.
func answerLost(ctx context.Context, execute func()) error {
	execute()
	<-ctx.Done()
	return ctx.Err()
}

// hung drops the request and blocks until the test ends, ignoring the context.
func (l *link) hung(context.Context, func()) error {
	<-l.unblock
	return errBroken
}

// slow delays the request by there and the response by back, ignoring the context.
func slow(there, back time.Duration) fault {
	return func(_ context.Context, execute func()) error {
		time.Sleep(there)
		execute()
		time.Sleep(back)
		return nil
	}
}

// late delays the request and the response by half of takes each, unless the context is canceled.
func late(takes time.Duration) fault {
	return func(ctx context.Context, execute func()) error {
		arrived, answered := time.After(takes/2), time.After(takes)
		select {
		case <-arrived:
			execute()
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case <-answered:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// connecting simulates a pool in which opening a connection is slow. If the call is canceled
// meanwhile, the connection is discarded, as in database/sql and go-redis. Each connection serves
// one call at a time.
func connecting(takes time.Duration) fault {
	free := make(chan struct{}, 10)
	return func(ctx context.Context, execute func()) error {
		select {
		case <-free:
		default:
			select {
			case <-time.After(takes):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		execute()
		free <- struct{}{}
		return nil
	}
}

// breaks applies f to all later calls of the given operations.
func (l *link) breaks(f fault, operations ...operation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, o := range operations {
		l.faults[o] = f
	}
}

// next applies the faults to the next calls of operation o, one fault per call.
func (l *link) next(o operation, faults ...fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.once[o] = append(l.once[o], faults...)
}

func (l *link) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.faults)
	clear(l.once)
}

// sent returns the calls of operation o in the order in which they were sent.
func (l *link) sent(o operation) (chosen []request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.requests {
		if r.operation == o {
			chosen = append(chosen, r)
		}
	}
	return chosen
}

// mostEverOpen returns the peak number of concurrent calls.
func (l *link) mostEverOpen() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mostOpen
}

func (l *link) pass(ctx context.Context, r request, execute func(context.Context) error) (err error) {
	f := l.enter(r)
	defer l.leave()
	lost := f(ctx, func() { err = execute(context.WithoutCancel(ctx)) })
	if lost != nil {
		return lost
	}
	return err
}

func (l *link) enter(r request) fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.sent = time.Now()
	l.requests = append(l.requests, r)
	l.open++
	l.mostOpen = max(l.mostOpen, l.open)
	if queued := l.once[r.operation]; len(queued) > 0 {
		l.once[r.operation] = queued[1:]
		return queued[0]
	}
	if f := l.faults[r.operation]; f != nil {
		return f
	}
	return func(_ context.Context, execute func()) error { execute(); return nil }
}

func (l *link) leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
}

func (l *link) Acquire(ctx context.Context, bid contract.Bid) (state contract.State, err error) {
	err = l.pass(ctx, request{operation: acquire, claim: bid.Claim, bid: bid}, func(ctx context.Context) (err error) {
		state, err = l.store.Acquire(ctx, bid)
		state.Candidates = l.crowd
		return err
	})
	return state, err
}

func (l *link) Renew(ctx context.Context, lease contract.Lease) (state contract.State, err error) {
	err = l.pass(ctx, request{operation: renew, claim: lease.Claim}, func(ctx context.Context) (err error) {
		state, err = l.store.Renew(ctx, lease)
		return err
	})
	return state, err
}

func (l *link) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	return l.pass(ctx, request{operation: release, claim: lease.Claim}, func(ctx context.Context) error {
		return l.store.Release(ctx, lease, end)
	})
}

func (l *link) Read(ctx context.Context, candidate contract.Candidate) (state contract.State, err error) {
	err = l.pass(ctx, request{operation: read}, func(ctx context.Context) (err error) {
		state, err = l.store.Read(ctx, candidate)
		return err
	})
	return state, err
}

func (l *link) Watch(ctx context.Context, key, id string) <-chan contract.Hint {
	if l.hints != nil {
		return l.hints(ctx, key, id)
	}
	return l.store.Watch(ctx, key, id)
}

func (l *link) Announce(ctx context.Context, lease contract.Lease, _ time.Time) error {
	return l.pass(ctx, request{operation: announce, claim: lease.Claim}, func(context.Context) error { return nil })
}

func (l *link) Retract(ctx context.Context, lease contract.Lease) error {
	return l.pass(ctx, request{operation: retract, claim: lease.Claim}, func(context.Context) error { return nil })
}
