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

// counted is a request by way of a proxy, and whether the server has executed just that.
func counted(t *testing.T, change func(*servertest.Proxy)) (conn net.Conn, proxy *servertest.Proxy, isExecuted func() bool) {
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
	conn, proxy, isExecuted := counted(t, (*servertest.Proxy).BlackHole)
	_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a black hole answers nothing: %v", err)
	}
	_ = conn.Close()
	if isExecuted() {
		t.Error("a request has passed the black hole")
	}
	proxy.Restore()
	await.That(t, "the request to arrive", isExecuted)
}

// A client that still waits when the network heals must not take the next answer
// for the one that was lost.
func TestNoAnswerIsDeliveredAfterALostOne(t *testing.T) {
	conn, proxy, isExecuted := counted(t, (*servertest.Proxy).DropAnswers)
	await.That(t, "the request to arrive", isExecuted)
	proxy.Restore()

	_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(conn, increment) // fails if the reset was quicker
	answer := make([]byte, 4)
	_, err := io.ReadFull(conn, answer)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		t.Error("neither an answer nor a reset")
	case err == nil && string(answer) != ":1\r\n": // that one may have been late enough to get through
		t.Errorf("the first answer to arrive is %q", answer)
	}
}
