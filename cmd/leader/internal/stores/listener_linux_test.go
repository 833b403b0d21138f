package stores

import (
	"context"
	"net"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// listen returns a listener for a test that plays the server. It stays open until the test ends, so
// that a late connection of a closed client cannot reach another listener.
func listen(t *testing.T) *net.TCPListener {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	must.Succeed(t, listener.SetDeadline(time.Now().Add(await.Timeout)))
	return listener
}

func accept(t *testing.T, listener *net.TCPListener) *net.TCPConn {
	t.Helper()
	conn, err := listener.AcceptTCP()
	must.Succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	must.Succeed(t, conn.SetDeadline(time.Now().Add(await.Timeout)))
	return conn
}

// keepQuerying opens a store, and makes it connect again and again until stop is called.
func keepQuerying(t *testing.T, from Location) (stop func()) {
	t.Helper()
	store, err := from.Open()
	must.Succeed(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	go func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			_, _ = store.Inspect(ctx, "nightly", 0)
		}
	}()
	return func() {
		cancel()
		go store.Close() // it can wait for a connection that the test never accepts
	}
}
