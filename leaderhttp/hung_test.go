package leaderhttp

import (
	"context"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// A listener that doesn't read is hung up on, and its place is free again.
func TestListenerThatHangs(t *testing.T) {
	h := New()
	h.patience = time.Second
	election, err := leaderelection.New(memstore.New(), nil)
	must.Succeed(t, err)
	loud := leaderelection.Event{Kind: leaderelection.Warned, Election: election, Err: errors.New(strings.Repeat("a long story ", 10_000))}
	h.Observe(loud)
	server := httptest.NewServer(h)
	defer server.Close()
	conn, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", server.Listener.Addr().String())
	must.Succeed(t, err)
	defer func() { _ = conn.Close() }()
	_, err = conn.Write([]byte("GET /events HTTP/1.1\r\nHost: here\r\n\r\n"))
	must.Succeed(t, err)
	listeners := func() int {
		h.events.mu.Lock()
		defer h.events.mu.Unlock()
		return len(h.events.listeners)
	}
	await.That(t, "a listener", func() bool { return listeners() == 1 })
	await.That(t, "it to be hung up on", func() bool {
		h.Observe(loud) // a megabyte fills what the systems in between keep
		return listeners() == 0
	})
}
