//go:build unix

package e2e

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
)

func TestARequestWhoseReplyIsLostMayHaveTakenEffect(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"pause", "step-down"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			server := redisWithoutQuarantine(t)
			leader := candidates(t, server.URL(), "first")[0]
			// A renewal could conflict with the request, which cannot be repeated without that reply.
			leader.signal(syscall.SIGSTOP)

			got := callOn("redis://"+loseRepliesAfter(t, server.Addr(), "alice"), command, "--key", "nightly", "--by", "alice")

			if got.status != exit.Failed || !strings.Contains(got.stderr, "the request may have taken effect") {
				t.Errorf("got %+v, want a failure that says that the request may have taken effect", got)
			}
			leader.signal(syscall.SIGCONT)
			leader.awaitLog("at the request of alice")
		})
	}
}

// loseRepliesAfter starts a proxy for target, and returns its address. Once a request has contained
// marker, the proxy still forwards requests, but closes the connection instead of each reply.
func loseRepliesAfter(t *testing.T, target, marker string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	var isLosing atomic.Bool
	forward := func(to, from net.Conn, mayPass func([]byte) bool) {
		defer to.Close()
		_, _ = io.Copy(gate{to, mayPass}, from)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				_ = client.Close()
				continue
			}
			go forward(client, server, func([]byte) bool { return !isLosing.Load() })
			go forward(server, client, func(request []byte) bool {
				isLosing.CompareAndSwap(false, bytes.Contains(request, []byte(marker)))
				return true
			})
		}
	}()
	return listener.Addr().String()
}

// gate is a writer that fails if mayPass rejects the data.
type gate struct {
	to      io.Writer
	mayPass func([]byte) bool
}

func (g gate) Write(data []byte) (int, error) {
	if !g.mayPass(data) {
		return 0, io.ErrClosedPipe
	}
	return g.to.Write(data)
}
