package dialerr

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// serve runs a server that handles each connection independently.
func serve(t *testing.T, reply func(net.Conn)) (address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() { defer conn.Close(); reply(conn) }()
		}
	}()
	return listener.Addr().String()
}

// postgres replies to an SSLRequest and closes the connection on anything else.
func postgres(conn net.Conn) {
	request := make([]byte, 8)
	if _, err := io.ReadFull(conn, request); err == nil && string(request) == greetings[1] {
		_, _ = conn.Write([]byte("N"))
	}
}

// redis returns a handler that sends reply after each line.
func redis(reply string) func(net.Conn) {
	return func(conn net.Conn) {
		request := make([]byte, 100)
		for n, err := 0, error(nil); err == nil; n, err = conn.Read(request) {
			if strings.Contains(string(request[:n]), "\n") {
				_, _ = conn.Write([]byte(reply + "\r\n"))
			}
		}
	}
}

// Without the probe, clients of a wrong server hang or see only a closed connection.
func TestWrongServersAreNamed(t *testing.T) {
	t.Parallel()
	encrypted := httptest.NewUnstartedServer(http.NotFoundHandler())
	encrypted.Config.ErrorLog = log.New(io.Discard, "", 0)
	encrypted.StartTLS()
	t.Cleanup(encrypted.Close)
	web := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(web.Close)
	plain, mysql := serve(t, redis("-NOAUTH Authentication required.")), serve(t, func(conn net.Conn) { _, _ = conn.Write([]byte("\x4a\x00\x00\x00\x0a8.4.0\x00")) })
	for name, c := range map[string]struct {
		wanted        *Server
		address, want string
	}{
		"Redis without TLS":         {&Server{Name: "Redis", TLS: true}, plain, "does not look like a TLS handshake"},
		"Redis with TLS":            {&Server{Name: "Redis"}, encrypted.Listener.Addr().String(), "the server expects TLS"},
		"Redis that is full":        {&Server{Name: "Redis"}, serve(t, func(conn net.Conn) { _, _ = conn.Write([]byte("-ERR max number of clients reached\r\n")) }), "max number of clients"},
		"PostgreSQL, not Redis":     {&Server{Name: "Redis"}, serve(t, postgres), "wrong server: PostgreSQL"},
		"Redis, not PostgreSQL":     {&Server{Name: "PostgreSQL"}, plain, "wrong server: Redis"},
		"MySQL, not PostgreSQL":     {&Server{Name: "PostgreSQL"}, mysql, "wrong server: MySQL"},
		"a web server and not etcd": {&Server{Name: "etcd"}, web.Listener.Addr().String(), "wrong server: a web server"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := error(nil)
			for start := time.Now(); !errorContains(err, c.want); err = firstError(t, c.wanted, c.address, 5*time.Second) {
				if time.Since(start) > time.Minute { // a single attempt may fail on a busy machine
					t.Fatalf("got error %v, want one that contains %q", err, c.want)
				}
			}
		})
	}
}

func errorContains(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}

// firstError returns the first error that a client sees, within a timeout, when the server does not
// understand it.
func firstError(t *testing.T, wanted *Server, address string, timeout time.Duration) error {
	t.Helper()
	conn, err := wanted.WrapDial(new(net.Dialer).DialContext)(t.Context(), "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if _, err := conn.Write([]byte("\x00\x00\x00\x01")); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 100))
	return err
}

// A slow or hung server can still be the right one.
func TestSilentServerIsNotReportedAsWrong(t *testing.T) {
	t.Parallel()
	wanted := &Server{Name: "Redis"}
	address := serve(t, func(conn net.Conn) {
		time.Sleep(probeDelay + 100*time.Millisecond)
		_, _ = conn.Write([]byte("+PONG\r\n"))
		_, _ = io.Copy(io.Discard, conn)
	})
	must.Be(t, firstError(t, wanted, address, time.Minute), nil)
	hangs := serve(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
	must.Be(t, firstError(t, &Server{Name: "Redis"}, hangs, 2*probeDelay), os.ErrDeadlineExceeded)
}
