//go:build unix

package serve

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/instance"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leaderhttp"
	"example.com/leaderelection/memstore"
)

// clientTimeout is how long the server waits for a client to send or read.
var clientTimeout = instance.NewServer(nil, slog.New(slog.DiscardHandler)).WriteTimeout

// queued is a listener that accepts the connections in the channel.
type queued chan net.Conn

func (q queued) Accept() (net.Conn, error) {
	if conn, ok := <-q; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (queued) Close() error { return nil }

func (queued) Addr() net.Addr { return nil }

// loopbackConn is a connection that appears to come from 127.0.0.1.
type loopbackConn struct{ net.Conn }

func (loopbackConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// send sends a raw request to the routes of "leader serve" over an unbuffered connection, and
// returns the client's end.
func send(t *testing.T, request string) (answer net.Conn) {
	t.Helper()
	election, err := leaderelection.New(memstore.New(), leaderelection.NewConfig("nightly"))
	must.Succeed(t, err)
	handler, mux := leaderhttp.New(), http.NewServeMux()
	handler.Observe(leaderelection.Event{Election: election})
	mux.Handle("/", handler)
	mux.HandleFunc("GET /lead", newAttendance(true, 0).serveLead)
	here, there := net.Pipe()
	t.Cleanup(func() { _ = here.Close(); time.Sleep(time.Second) }) // net/http lingers before it closes
	listener := make(queued, 1)
	listener <- loopbackConn{there}
	close(listener)
	_ = instance.NewServer(mux, slog.New(slog.DiscardHandler)).Serve(listener)
	go func() { _, _ = io.WriteString(here, request) }()
	return here
}

func TestServerDisconnectsStalledClients(t *testing.T) {
	for name, request := range map[string]string{
		"a body that is never sent":     "POST /livez HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\n",
		"chunks that are never sent":    "POST /livez HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n",
		"a response that is never read": "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := send(t, request)
				time.Sleep(clientTimeout + 2*time.Second)
				if conn.SetDeadline(time.Time{}) == nil { // fails once the other end is closed
					t.Error("the connection is still open, want it closed")
				}
			})
		})
	}
}

func TestServerRefusesHugeHeaders(t *testing.T) {
	for size, want := range map[int]int{30_000: http.StatusOK, 1_000_000: http.StatusRequestHeaderFieldsTooLarge} {
		synctest.Test(t, func(t *testing.T) {
			conn := send(t, "GET /livez HTTP/1.1\r\nHost: localhost\r\nCookie: "+strings.Repeat("a", size)+"\r\n\r\n")
			answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
			must.Succeed(t, err)
			defer answer.Body.Close()
			if answer.StatusCode != want {
				t.Errorf("a header of %d bytes: got %s, want %d", size, answer.Status, want)
			}
		})
	}
}

func TestClientsOfLeadAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAttendance(true, 0)
		request := func(ctx context.Context) int {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1/lead", nil)
			r.RemoteAddr = "127.0.0.1:1024"
			a.serveLead(w, r)
			return w.Code
		}
		briefly := func() int {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			return request(ctx)
		}
		for range maxLeadClients - 1 {
			go request(t.Context())
		}
		last, leave := context.WithCancel(t.Context())
		go request(last)
		synctest.Wait()
		if got := briefly(); got != http.StatusServiceUnavailable {
			t.Errorf("one client too many got the status %d, want 503", got)
		}
		leave()
		synctest.Wait()
		if got := briefly(); got != http.StatusOK {
			t.Errorf("after a client has left, the next got the status %d, want 200", got)
		}
	})
}

// A frozen application must not be disconnected, because that would be mistaken for the end of its
// work.
func TestStreamsOutliveTheClientTimeout(t *testing.T) {
	for name, test := range map[string]struct {
		request string
		frozen  time.Duration
	}{
		"events":             {request: "GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n"},
		"events with a body": {request: "GET /events HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"},
		"lead":               {request: "GET /lead HTTP/1.1\r\nHost: localhost\r\n\r\n", frozen: time.Hour},
		"lead with a body":   {request: "GET /lead HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lines := bufio.NewScanner(send(t, test.request))
				time.Sleep(test.frozen)
				for began := time.Now(); time.Since(began) < 10*clientTimeout; {
					if !lines.Scan() {
						t.Fatalf("the stream ended after %v, want it to stay open: %v", time.Since(began), lines.Err())
					}
				}
			})
		})
	}
}
