//go:build unix

package run

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

func TestIsBusStopping(t *testing.T) {
	for name, test := range map[string]struct {
		serve   func(net.Conn)
		timeout time.Duration
		want    bool
	}{
		"closes":  {serve: func(conn net.Conn) { _ = conn.Close() }, timeout: time.Minute, want: true},
		"replies": {serve: func(conn net.Conn) { _, _ = io.WriteString(conn, "REJECTED EXTERNAL\r\n") }, timeout: time.Minute},
		"hangs":   {serve: func(net.Conn) {}, timeout: 50 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir()) // the absolute path can be too long for a socket
			if isBusStopping("bus", test.timeout) {
				t.Error("got true without a socket, want false")
			}
			listener, err := net.Listen("unix", "bus")
			must.Succeed(t, err)
			defer func() { _ = listener.Close() }()
			go func() {
				if conn, err := listener.Accept(); err == nil {
					test.serve(conn)
					_, _ = io.Copy(io.Discard, conn)
					_ = conn.Close()
				}
			}()
			if got := isBusStopping("bus", test.timeout); got != test.want {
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
