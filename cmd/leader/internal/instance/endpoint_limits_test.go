package instance

import (
	"bufio"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

const probeStart = "GET /livez HTTP/1.1\r\nHost: localhost\r\n"

// startEndpoint starts an endpoint whose timeouts never make room for another client. Its path
// /echo is a stream that repeats what the test sends to lines.
func startEndpoint(t *testing.T, lines <-chan string) *endpoint {
	t.Helper()
	e, err := openEndpoint("127.0.0.1:0", slog.New(slog.DiscardHandler))
	must.Succeed(t, err)
	e.server.ReadHeaderTimeout = 0
	e.server.IdleTimeout = 0
	e.server.WriteTimeout = 0
	e.mux.HandleFunc("/echo", func(w http.ResponseWriter, _ *http.Request) {
		_ = http.NewResponseController(w).Flush()
		_, _ = io.WriteString(w, <-lines)
	})
	e.start()
	t.Cleanup(e.close)
	return e
}

// sendTo opens a connection to the endpoint, and sends text.
func sendTo(t *testing.T, e *endpoint, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", e.listener.Addr().String())
	must.Succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	must.Succeed(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	_, _ = io.WriteString(conn, text) // the server may have closed the connection
	return conn
}

// statusFrom returns the status of the next response, or 0 if the server has closed the connection.
func statusFrom(conn net.Conn) int {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	_ = response.Body.Close()
	return response.StatusCode
}

func TestNewConnectionReplacesTheOldestButNoStream(t *testing.T) {
	for name, request := range map[string]string{
		"silent":      "",
		"slow header": probeStart + "Cookie: a",
		"slow body":   probeStart + "Content-Length: 5\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			lines := make(chan string, 1)
			defer close(lines)
			e := startEndpoint(t, lines)
			for range maxKeptAlive { // so that no later connection is exempt because it is kept alive
				statusFrom(sendTo(t, e, probeStart+"\r\n"))
			}
			stream, err := http.ReadResponse(bufio.NewReader(sendTo(t, e, "GET /echo HTTP/1.1\r\nHost: localhost\r\n\r\n")), nil)
			must.Succeed(t, err)
			defer stream.Body.Close()
			oldest, second := sendTo(t, e, ""), sendTo(t, e, "")
			for range maxConnections - 2 {
				sendTo(t, e, request)
			}

			if got := statusFrom(sendTo(t, e, probeStart+"\r\n")); got != http.StatusOK {
				t.Errorf("the probe got the status %d, want 200", got)
			}
			if _, err := io.ReadAll(oldest); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the oldest connection is still open, want it closed")
			}
			_, _ = io.WriteString(second, probeStart+"\r\n")
			if got := statusFrom(second); got != http.StatusOK {
				t.Errorf("the second connection got the status %d, want 200", got)
			}
			lines <- "still open"
			if got, err := io.ReadAll(stream.Body); string(got) != "still open" {
				t.Errorf("the stream delivered %q and %v, want it to be still open", got, err)
			}
		})
	}
}

// A client such as Python's http.client fails if a connection was closed without notice.
func TestLargePoolOfClientsGetsNoErrors(t *testing.T) {
	e := startEndpoint(t, nil)
	var pool []net.Conn
	for range 2 * maxKeptAlive {
		conn := sendTo(t, e, probeStart+"\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		must.Succeed(t, err)
		must.Succeed(t, response.Body.Close())
		if !response.Close {
			pool = append(pool, conn)
		}
	}
	if len(pool) != maxKeptAlive {
		t.Errorf("got %d connections that are kept alive, want %d", len(pool), maxKeptAlive)
	}
	for range maxConnections {
		sendTo(t, e, "")
	}
	statusFrom(sendTo(t, e, probeStart+"\r\n")) // which closes the oldest of the silent connections
	for n, conn := range pool {
		_, _ = io.WriteString(conn, probeStart+"\r\n")
		if got := statusFrom(conn); got != http.StatusOK {
			t.Fatalf("connection %d of the pool: got the status %d, want 200", n, got)
		}
	}
}

func TestClosedConnectionsLeaveRoom(t *testing.T) {
	e := startEndpoint(t, nil)
	oldest := sendTo(t, e, "")
	for range 2 * maxConnections {
		conn := sendTo(t, e, probeStart+"Connection: close\r\n\r\n")
		_, err := io.ReadAll(conn)
		must.Succeed(t, errors.Join(err, conn.Close()))
	}
	// The limit on lines applies to each request alone.
	for n := range maxRequestLines {
		_, _ = io.WriteString(oldest, probeStart+"\r\n")
		if got := statusFrom(oldest); got != http.StatusOK {
			t.Fatalf("request %d on the oldest connection got the status %d, want 200", n, got)
		}
	}
}

func TestEndpointLimitsHeaders(t *testing.T) {
	e := startEndpoint(t, nil)
	for name, test := range map[string]struct {
		header string
		want   int
	}{
		"8 KB":       {header: "Cookie: " + strings.Repeat("a", 8000) + "\r\n", want: http.StatusOK},
		"9 KB":       {header: "Cookie: " + strings.Repeat("a", 9000) + "\r\n", want: http.StatusRequestHeaderFieldsTooLarge},
		"190 fields": {header: strings.Repeat("A: b\r\n", 190), want: http.StatusOK},
		"210 fields": {header: strings.Repeat("A: b\r\n", 210), want: http.StatusBadRequest},
	} {
		if got := statusFrom(sendTo(t, e, probeStart+test.header+"\r\n")); got != test.want {
			t.Errorf("%s: got the status %d, want %d", name, got, test.want)
		}
	}
}
