package examples_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/examples"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestForwarderServesWithTheStateAndTokenOfEachTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		election := newCandidate(t, memstore.New(), "")
		forwarder := examples.NewForwarder(election)
		var loadedIn atomic.Int64
		handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			token, _ := leaderelection.TermFromContext(r.Context())
			if want := election.Term(); loadedIn.Load() != want || token != want {
				t.Errorf("got the state of term %d and token %d, want %d", loadedIn.Load(), token, want)
			}
		})
		work := func(ctx context.Context) error {
			time.Sleep(time.Second)
			loadedIn.Store(election.Term())
			return forwarder.Serve(ctx, handler)
		}
		runUntilCleanup(t, func(ctx context.Context) error { return election.Lead(ctx, work) })

		for range 2 {
			_, err := election.AwaitLeader(t.Context())
			must.Succeed(t, err)
			if status := statusOf(t.Context(), forwarder); status != http.StatusOK {
				t.Errorf("got status %d, want 200", status)
			}
			must.Succeed(t, election.Resign(t.Context()))
		}
	})
}

type failingRenewals struct{ contract.Store }

func (failingRenewals) Renew(context.Context, contract.Lease) (contract.State, error) {
	return contract.State{}, errors.New("the store is unavailable")
}

func TestForwarderCancelsRequestsWhenTheLeaseIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		leader := newCandidate(t, failingRenewals{store}, "")
		var lostAt atomic.Pointer[time.Time]
		leader.OnLoseLeadership(func() { lostAt.Store(new(time.Now())) })
		handler := viaForwarder.join(t, leader, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		synctest.Wait()

		status := statusOf(t.Context(), handler)

		synctest.Wait()
		if delay := time.Since(*lostAt.Load()); status != http.StatusBadGateway || delay > 0 {
			t.Errorf("got status %d, %v after the term, want 502 immediately", status, delay)
		}
	})
}

func TestForwarderRejectsServeOutsideATermOrTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		election := newCandidate(t, memstore.New(), "")
		forwarder := examples.NewForwarder(election)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if forwarder.Serve(ctx, http.NotFoundHandler()) == nil {
			t.Fatal("Serve accepted a context without a term, want an error")
		}

		term, err := leaderelection.Acquire(ctx, election)
		must.Succeed(t, err)
		defer term.Release()
		go func() { _ = forwarder.Serve(term.Context(), http.NotFoundHandler()) }()
		synctest.Wait()
		if forwarder.Serve(term.Context(), http.NotFoundHandler()) == nil {
			t.Error("Serve accepted a second call, want an error")
		}
	})
}

// thawedContext is a term's context just after a process pause: Err reports the expired lease, but
// the timer has not closed Done yet.
type thawedContext struct {
	context.Context
	election *leaderelection.Election
}

func (c thawedContext) Err() error {
	if !c.election.IsLeader() {
		return context.Canceled
	}
	return c.Context.Err()
}

func TestForwarderNeitherConfirmsNorAdmitsRequestsAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		election := newCandidate(t, memstore.New(), "")
		runUntilCleanup(t, election.Start)
		synctest.Wait()
		forwarder := examples.NewForwarder(election)
		ctx := thawedContext{Context: leaderelection.ContextWithTerm(t.Context(), election.Term()), election: election}
		endTerm := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { _ = election.Stop() })
		go func() { _ = forwarder.Serve(ctx, endTerm) }()
		synctest.Wait()

		if status := statusOf(t.Context(), forwarder); status != http.StatusBadGateway {
			t.Errorf("the request in flight got status %d, want 502", status)
		}
		if status := statusOf(t.Context(), forwarder); status != http.StatusServiceUnavailable {
			t.Errorf("the next request got status %d, want 503", status)
		}
	})
}
