package servertest_test

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// sendIncrement applies a fault to a new proxy and sends one INCR through it. isExecuted reports
// whether the server has executed exactly one INCR.
func sendIncrement(t *testing.T, change func(*servertest.Proxy)) (conn net.Conn, proxy *servertest.Proxy, isExecuted func() bool) {
	t.Helper()
	server := redistest.StartMini(t)
	client := server.Client(t)
	proxy = servertest.NewProxy(t, server.Addr())
	change(proxy)
	conn, err := net.Dial("tcp", proxy.Addr())
	must.Succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	_, err = io.WriteString(conn, increment)
	must.Succeed(t, err)
	return conn, proxy, func() bool { return client.Get(t.Context(), "n").Val() == "1" }
}

const increment = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"

func TestBlackHoleHoldsAndRestoreDelivers(t *testing.T) {
	conn, proxy, isExecuted := sendIncrement(t, (*servertest.Proxy).BlackHole)
	_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Read through a black hole returned %v, want a timeout", err)
	}
	_ = conn.Close()
	if isExecuted() {
		t.Error("the server executed a request that was sent into a black hole")
	}
	proxy.Restore()
	await.That(t, "the request to arrive", isExecuted)
}

// A client that is still waiting when the network recovers must not mistake the next response for
// the dropped one.
func TestNoResponseIsDeliveredAfterADroppedOne(t *testing.T) {
	conn, proxy, isExecuted := sendIncrement(t, (*servertest.Proxy).DropResponses)
	await.That(t, "the request to arrive", isExecuted)
	proxy.Restore()

	_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(conn, increment) // fails if the reset came first
	answer := make([]byte, 4)
	_, err := io.ReadFull(conn, answer)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		t.Error("Read timed out, want a response or a reset")
	case err == nil && string(answer) != ":1\r\n": // the first response may have been late enough to get through
		t.Errorf("first response = %q, want the response to the first INCR", answer)
	}
}
