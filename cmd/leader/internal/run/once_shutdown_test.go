//go:build unix

package run

import (
	"cmp"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// serveBus listens on the socket, and passes the first connection to serve.
func serveBus(t *testing.T, socket string, serve func(net.Conn)) {
	t.Helper()
	listener, err := net.Listen("unix", socket)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		if conn, err := listener.Accept(); err == nil {
			serve(conn)
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
}

func TestInferShutdown(t *testing.T) {
	closes := func(conn net.Conn) { _ = conn.Close() }
	replies := func(conn net.Conn) { _, _ = io.WriteString(conn, "REJECTED EXTERNAL\r\n") }
	hangs := func(net.Conn) {}
	for name, test := range map[string]struct {
		bus     func(net.Conn)
		timeout time.Duration
		nologin bool
		want    bool
	}{
		"no bus":                  {want: false},
		"bus replies":             {bus: replies, want: false},
		"bus hangs":               {bus: hangs, timeout: 50 * time.Millisecond, want: false},
		"shutdown is scheduled":   {bus: replies, nologin: true, want: false},
		"early in a shutdown":     {bus: closes, want: true},
		"bus hangs in a shutdown": {bus: hangs, timeout: 50 * time.Millisecond, nologin: true, want: true},
		"late in a shutdown":      {nologin: true, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir()) // the absolute path can be too long for a socket
			if test.bus != nil {
				serveBus(t, "bus", test.bus)
			}
			if test.nologin {
				must.Succeed(t, os.WriteFile("nologin", []byte("System is going down."), 0o600))
			}
			if got := inferShutdown("bus", "nologin", cmp.Or(test.timeout, time.Minute)); got != test.want {
				t.Errorf("got %t, want %t", got, test.want)
			}
		})
	}
}

func TestAnnouncesShutdown(t *testing.T) {
	nologin := filepath.Join(t.TempDir(), "nologin")
	for text, want := range map[string]bool{
		"System is going down. Unprivileged users are not permitted to log in anymore.": true,
		"System is booting up. Unprivileged users are not permitted to log in yet.":     false,
		"": false,
	} {
		must.Succeed(t, os.WriteFile(nologin, []byte(text), 0o600))
		if got := announcesShutdown(nologin); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}
