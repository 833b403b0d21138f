package stores

import (
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The nightly tests drop real packets. This test checks the option that they depend on.
func TestF04EtcdConnectionsHaveAUserTimeout(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"etcd", "etcds"} {
		for ttl, want := range map[time.Duration]time.Duration{
			3 * time.Second:  time.Second,
			5 * time.Second:  time.Second,
			10 * time.Second: 2 * time.Second,
			time.Minute:      2 * time.Second,
		} {
			var got [2]time.Duration
			isRight := servertest.RepeatIfStalled(3, func() bool { // a stall makes the client send probes
				got = userTimeoutsOfEtcd(t, scheme, ttl)
				return got == [2]time.Duration{want, want}
			})
			if !isRight {
				t.Errorf("%s with a TTL of %v: the first two connections have the timeouts %v, want %v", scheme, ttl, got, want)
			}
		}
	}
}

// userTimeoutsOfEtcd returns the TCP_USER_TIMEOUT of a candidate's first connection, and of the one
// that it opens after the server has replied.
func userTimeoutsOfEtcd(t *testing.T, scheme string, ttl time.Duration) (timeouts [2]time.Duration) {
	t.Helper()
	listener := listen(t)
	stop := keepQuerying(t, Location{URL: scheme + "://" + listener.Addr().String(), TTL: ttl})
	defer stop()
	for i := range timeouts {
		conn := accept(t, listener)
		_, _ = conn.Read(make([]byte, 10000)) // the client sets its options before it writes
		timeouts[i] = userTimeoutOfPeer(t, conn)
		_, _ = conn.Write([]byte{0})
		must.Succeed(t, conn.CloseWrite())
	}
	return timeouts
}

// userTimeoutOfPeer finds the other end of conn among this process's sockets, and returns its
// TCP_USER_TIMEOUT, or -1 if it is closed.
func userTimeoutOfPeer(t *testing.T, conn net.Conn) time.Duration {
	t.Helper()
	portOf := func(address unix.Sockaddr, _ error) int {
		if ip, ok := address.(*unix.SockaddrInet4); ok {
			return ip.Port
		}
		return 0
	}
	client := conn.RemoteAddr().(*net.TCPAddr).Port
	server := conn.LocalAddr().(*net.TCPAddr).Port
	files, err := os.ReadDir("/proc/self/fd")
	must.Succeed(t, err)
	for _, file := range files {
		fd, err := strconv.Atoi(file.Name())
		must.Succeed(t, err)
		if portOf(unix.Getsockname(fd)) == client && portOf(unix.Getpeername(fd)) == server {
			milliseconds, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			must.Succeed(t, err)
			return time.Duration(milliseconds) * time.Millisecond
		}
	}
	return -1
}
