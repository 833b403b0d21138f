package examples

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"example.com/leaderelection"
)

// Forward returns middleware that passes requests to handler on the leader, and proxies them to the
// leader on every other instance, as a [Forwarder] does. Copy this file together with forward.go.
// Forward uses the settings that [http.DefaultTransport] has at the first request. That transport
// lacks the Forwarder's limit on retries, so the retries of a GET have no fixed limit. Forward
// keeps the election in memory until the program exits.
//
// A handover waits for the requests that the leader is serving, so handler must not wait for Stop
// or Resign. Requests that outlast the term by requestGrace (5 seconds; see forward.go) are
// canceled and fail, and handler must then return. After a lost lease, the next leader does not
// wait, so only fencing prevents late writes. The same applies to a term that ends before the
// program's first OnBecomeLeader callback has started, because the election then skips all
// callbacks.
//
// Deprecated: Use a [Forwarder]. With Forward, requests can run before OnBecomeLeader has returned
// and after OnLoseLeadership, so they must keep their state in a database.
func Forward(election *leaderelection.Election, handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := callbackForwarderOf(election)
		f.router.route(w, r, func(w http.ResponseWriter, r *http.Request) bool {
			return f.serveIfLeader(handler, w, r)
		})
	})
}

const termCheckInterval = 250 * time.Millisecond

// callbackForwarder serves requests on the leader, and makes a handover wait for them in a callback.
type callbackForwarder struct {
	election *leaderelection.Election
	router   *Forwarder
	register sync.Once

	mu      sync.Mutex // keeps drain from missing a request that is being admitted
	serving sync.WaitGroup
}

var callbackForwarders sync.Map // by election

// callbackForwarderOf returns the state that all routes of an election share. Routers such as
// gorilla/mux and Echo call Forward for each request. Without shared state, each of those calls
// would register another callback, and a callback cannot be unregistered.
func callbackForwarderOf(election *leaderelection.Election) *callbackForwarder {
	f, ok := callbackForwarders.Load(election)
	if !ok {
		router := NewForwarder(election)
		router.Transport = withDialTimeout(http.DefaultTransport)
		f, _ = callbackForwarders.LoadOrStore(election, &callbackForwarder{election: election, router: router})
	}
	return f.(*callbackForwarder)
}

// withDialTimeout returns a copy of base whose dialer gives up after dialTimeout. If the dialer is
// not accessible, it returns base.
func withDialTimeout(base http.RoundTripper) http.RoundTripper {
	transport, ok := base.(*http.Transport)
	if !ok || transport.DialContext == nil {
		return base
	}
	limited := transport.Clone()
	limited.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return transport.DialContext(ctx, network, address)
	}
	return limited
}

// serveIfLeader serves the request if this instance is the leader, and reports whether it did.
func (f *callbackForwarder) serveIfLeader(handler http.Handler, w http.ResponseWriter, r *http.Request) bool {
	if !f.election.IsLeader() {
		return false
	}
	// Register drain only at the first request, so that it comes after the program's own callbacks.
	// Callbacks run in the order of their registration, and drain waits for requests. It must not
	// delay the program's callbacks, which have to stop the workers at once if the lease is lost.
	f.register.Do(func() { f.election.OnLoseLeadership(f.drain) })
	if !f.admit() {
		return false
	}
	defer f.serving.Done()

	aborted, abort := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer abort()
	watcher.Go(func() {
		if f.outlastsGrace(aborted.Done()) {
			abort()
		}
	})
	serveUntil(aborted, handler, w, r)
	return true
}

// admit counts a request, unless the term has ended.
func (f *callbackForwarder) admit() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.election.IsLeader() {
		return false
	}
	f.serving.Add(1)
	return true
}

// outlastsGrace reports whether a request is still being served when requestGrace has passed since
// its term ended. The caller closes served when the request has finished. A timer in drain would
// start too late, because drain runs after other callbacks.
func (f *callbackForwarder) outlastsGrace(served <-chan struct{}) bool {
	for f.election.IsLeader() {
		if closesWithin(served, termCheckInterval) {
			return false
		}
	}
	return !closesWithin(served, requestGrace)
}

func closesWithin(done <-chan struct{}, timeout time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(timeout):
		return false
	}
}

// drain waits for the requests of a term that has ended. The lease is released when it returns.
func (f *callbackForwarder) drain() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.serving.Wait()
}
