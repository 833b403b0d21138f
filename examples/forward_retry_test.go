package examples_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/examples"
	"example.com/leaderelection/memstore"
)

// pooledFollower returns a follower with 20 idle connections to a leader that serves each GET with
// handler. The leader answers each POST with an empty response. It must run in a synctest bubble.
func pooledFollower(t *testing.T, handler http.HandlerFunc) *examples.Forwarder {
	t.Helper()
	filled := make(chan struct{})
	store := memstore.New()
	leader := viaForwarder.join(t, newCandidate(t, store, "http://leader.test"), func(w http.ResponseWriter, r *http.Request) {
		<-filled
		if r.Method == http.MethodGet {
			handler(w, r)
		}
	})
	follower := examples.NewForwarder(newCandidate(t, store, ""))
	connect(t, follower, leader)
	var clients sync.WaitGroup
	for range 20 {
		clients.Go(func() { statusOf(t.Context(), follower) })
	}
	synctest.Wait()
	close(filled)
	clients.Wait()
	time.Sleep(time.Millisecond) // or the connections would expire at the very instant of a retry
	return follower
}

func statusOfGet(ctx context.Context, handler http.Handler) int {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
	return response.Code
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestForwarderLimitsTheRunsOfAGetThatPanics(t *testing.T) {
	for name, test := range map[string]struct {
		otherRequests int // how many attempts are preceded by a request that refills the pool
		want          int32
	}{
		"after a burst": {want: 3},
		"under traffic": {otherRequests: 100, want: 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var runs atomic.Int32
				follower := pooledFollower(t, func(http.ResponseWriter, *http.Request) {
					runs.Add(1)
					panic(http.ErrAbortHandler)
				})
				follower.Transport = roundTripper(follower.Transport.RoundTrip) // as tracing wraps it
				traffic := &httptrace.ClientTrace{GetConn: func(string) {
					if int(runs.Load()) < test.otherRequests {
						statusOf(t.Context(), follower)
					}
				}}

				status := statusOfGet(httptrace.WithClientTrace(t.Context(), traffic), follower)

				synctest.Wait()
				if status != http.StatusBadGateway || runs.Load() != test.want {
					t.Errorf("got status %d after %d runs, want 502 after %d", status, runs.Load(), test.want)
				}
			})
		})
	}
}

// A firewall that has forgotten its connections resets each one when it is next used.
func TestForwarderRetriesAGetOnANewConnectionIfAllIdleOnesAreBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isReused atomic.Bool
		follower := pooledFollower(t, func(http.ResponseWriter, *http.Request) {
			if isReused.Load() {
				panic(http.ErrAbortHandler)
			}
		})
		trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { isReused.Store(info.Reused) }}

		if status := statusOfGet(httptrace.WithClientTrace(t.Context(), trace), follower); status != http.StatusOK {
			t.Errorf("got status %d, want 200", status)
		}
	})
}

// A follower that has been quiet has no idle connection, and the Transport retries only on those.
func TestForwarderRetriesOnlyAGetOnceAfterANewConnectionBreaks(t *testing.T) {
	for name, test := range map[string]struct {
		method   string
		failures int32
		status   int
		runs     int32
	}{
		"a long poll at a handover": {method: http.MethodGet, failures: 1, status: http.StatusOK, runs: 2},
		"a GET that panics":         {method: http.MethodGet, failures: 100, status: http.StatusBadGateway, runs: 2},
		"an empty POST":             {method: http.MethodPost, failures: 1, status: http.StatusBadGateway, runs: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var runs atomic.Int32
				store := memstore.New()
				leader := viaForwarder.join(t, newCandidate(t, store, "http://leader.test"), func(http.ResponseWriter, *http.Request) {
					run := runs.Add(1)
					if run <= test.failures {
						panic(http.ErrAbortHandler)
					}
				})
				follower := examples.NewForwarder(newCandidate(t, store, ""))
				connect(t, follower, leader)

				response := httptest.NewRecorder()
				follower.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), test.method, "/", nil))

				if response.Code != test.status || runs.Load() != test.runs {
					t.Errorf("got status %d after %d runs, want %d after %d", response.Code, runs.Load(), test.status, test.runs)
				}
			})
		})
	}
}

// A crashed leader refuses the retry, so the GET waits for a successor, which it crashes too.
func TestForwarderDoesNotLetAGetCrashOneLeaderAfterAnother(t *testing.T) {
	for name, rejections := range map[string]int32{
		"each successor is ready":              0,
		"each successor first loads its state": 3,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var crashes, refusals, loading atomic.Int32
				store := memstore.New()
				leader := viaForwarder.join(t, newCandidate(t, store, "http://leader.test"), func(http.ResponseWriter, *http.Request) {
					crashes.Add(1)
					refusals.Store(1)
					loading.Store(rejections)
					panic(http.ErrAbortHandler)
				})
				follower := examples.NewForwarder(newCandidate(t, store, ""))
				connect(t, follower, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					left := loading.Add(-1)
					if left < 0 {
						leader.ServeHTTP(w, r)
						return
					}
					w.WriteHeader(http.StatusMisdirectedRequest)
				}))
				refuseDials(follower, &refusals)

				status := statusOfGet(t.Context(), follower)

				if status != http.StatusBadGateway || crashes.Load() > 4 {
					t.Errorf("got status %d after %d crashes, want 502 after at most 4", status, crashes.Load())
				}
			})
		})
	}
}

// The idle connections of a crashed leader are broken, and its address then refuses new ones.
func TestForwarderWaitsOnlyOnceForIdleConnectionsToExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs, refusals atomic.Int32
		follower := pooledFollower(t, func(http.ResponseWriter, *http.Request) {
			run := runs.Add(1)
			if run <= 2 {
				panic(http.ErrAbortHandler)
			}
		})
		refusals.Store(5)
		refuseDials(follower, &refusals)
		start := time.Now()

		status := statusOfGet(t.Context(), follower)

		if took := time.Since(start); status != http.StatusOK || took >= 2*time.Second {
			t.Errorf("got status %d after %v, want 200 within two seconds", status, took)
		}
	})
}

// refuseDials makes the follower's dials fail for as long as refusals, which each one lowers, is positive.
func refuseDials(follower *examples.Forwarder, refusals *atomic.Int32) {
	transport := follower.Transport.(*http.Transport)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		left := refusals.Add(-1)
		if left < 0 {
			return dial(ctx, network, address)
		}
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	}
}

// The Transport returns a connection to the pool before it delivers an empty response, so closing
// the pool at that moment fails a request that the leader has completed.
func TestForwarderDoesNotFailOtherRequestsWhileItRetriesAGet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pooled := make(chan struct{})
		retried := make(chan struct{})
		follower := pooledFollower(t, func(http.ResponseWriter, *http.Request) {
			<-pooled
			panic(http.ErrAbortHandler)
		})
		delayDelivery := &httptrace.ClientTrace{PutIdleConn: func(error) { <-retried }}
		var clients sync.WaitGroup
		defer clients.Wait()
		clients.Go(func() { statusOfGet(t.Context(), follower) })
		synctest.Wait()
		// The GET's retry takes this request's connection, so that the next one's stays idle.
		held := make(chan struct{})
		hold := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { <-held }}
		clients.Go(func() { statusOf(httptrace.WithClientTrace(t.Context(), hold), follower) })
		synctest.Wait()
		clients.Go(func() {
			status := statusOf(httptrace.WithClientTrace(t.Context(), delayDelivery), follower)
			if status != http.StatusOK {
				t.Errorf("a POST got status %d, want 200", status)
			}
		})

		for _, step := range []chan struct{}{held, pooled, retried} {
			synctest.Wait()
			close(step)
		}
	})
}

func TestForwarderLetsAWrapperRetryAfterEachResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := pooledFollower(t, respondOK)
		transport := follower.Transport
		follower.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			for range 10 {
				response, err := transport.RoundTrip(r)
				if err != nil {
					return nil, err
				}
				_ = response.Body.Close()
			}
			return transport.RoundTrip(r)
		})

		if status := statusOfGet(t.Context(), follower); status != http.StatusOK {
			t.Errorf("got status %d, want 200", status)
		}
	})
}
