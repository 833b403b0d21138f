package examples_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/memstore"
)

func liveObjects() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapObjects)
}

// gorilla/mux and Echo apply their middleware again for each request.
func TestForwardKeepsNothingWhenCalledForEachRequest(t *testing.T) {
	election := newCandidate(t, memstore.New(), "")
	runUntilCleanup(t, election.Start)
	await.That(t, "the instance leads", election.IsLeader)
	const requests = 10_000
	before := liveObjects()

	for range requests {
		handler, _ := viaForward(election, respondOK)
		statusOf(t.Context(), handler)
	}

	if kept := liveObjects() - before; kept >= requests {
		t.Errorf("%d requests left %d objects, want fewer than one each", requests, kept)
	}
}

// Only the program's transport trusts the leader's certificate, and dials the right port.
func TestForwardUsesTheProgramsDefaultTransport(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(respondOK))
	defer server.Close()
	advertised := httptest.NewTLSServer(http.NotFoundHandler())
	defer advertised.Close()
	store := memstore.New()
	runUntilCleanup(t, newCandidate(t, store, advertised.URL).Start)
	transport := server.Client().Transport.(*http.Transport)
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}
	original := http.DefaultTransport

	for _, configured := range []http.RoundTripper{transport, struct{ http.RoundTripper }{transport}} {
		follower, _ := viaForward(newCandidate(t, store, ""), http.NotFound)
		http.DefaultTransport = configured
		status := statusOf(t.Context(), follower)
		http.DefaultTransport = original

		if status != http.StatusOK {
			t.Errorf("got status %d through a %T, want 200", status, configured)
		}
	}
}
