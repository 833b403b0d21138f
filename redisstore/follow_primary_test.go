package redisstore_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/redisclient"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/redisstore"
)

func TestF13CopyOfASentinelClientLeavesTheOldPrimary(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	group := redistest.StartSentinels(t, 1)
	group.SetDownAfter(time.Hour)
	old := group.Servers[0]
	// Sentinel must not demote the old primary or disconnect its clients, and the connection must
	// not expire, because any client would then move.
	old.PermitUser("default", "-slaveof", "-replicaof", "-client|kill")
	options := *group.Client(t).Options()
	options.ConnMaxIdleTime = time.Hour
	client := redisstore.NewClient(&options, nil)
	defer client.Close()
	reaches := func(server *redistest.Server) func() bool {
		return func() bool { return client.ConfigGet(t.Context(), "port").Val()["port"] == strconv.Itoa(server.Port) }
	}
	await.That(t, "a connection to the first primary", reaches(old))

	group.Failover()
	await.That(t, "a connection to the new primary", reaches(group.AwaitPrimary(old)))
}

// fakeSocket is a connection to a port that records whether it was closed.
type fakeSocket struct {
	*net.TCPConn
	port   int
	closed atomic.Bool
}

func (s *fakeSocket) RemoteAddr() net.Addr { return &net.TCPAddr{Port: s.port} }

func (s *fakeSocket) Close() error {
	s.closed.Store(true)
	return nil
}

func TestCopyOfASentinelClientClosesOnlyStaleConnections(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		port   int   // that the probe reaches; the connection leads to port 1
		err    error // of the probe
		closed bool
	}{
		"same primary":          {port: 1},
		"new primary":           {port: 2, closed: true},
		"unreachable sentinels": {err: errors.New("timeout")},
		"closed original":       {err: redis.ErrClosed, closed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sockets := make(chan *fakeSocket, 1)
				var probes atomic.Int64
				dial := func(context.Context, string, string) (net.Conn, error) {
					if len(sockets) > 0 {
						return <-sockets, nil
					}
					probes.Add(1)
					return &fakeSocket{port: test.port}, test.err
				}
				options := redis.NewFailoverClient(&redis.FailoverOptions{}).Options()
				options.Dialer = dial
				client := redisstore.NewClient(options, nil)
				defer client.Close()

				for range 2 { // the checks must stop with the last connection, and start again
					socket := &fakeSocket{port: 1}
					sockets <- socket
					conn, err := client.Options().Dialer(t.Context(), "tcp", redisclient.FailoverAddr)
					must.Succeed(t, err)
					if _, ok := conn.(syscall.Conn); !ok {
						t.Errorf("got a %T, want a syscall.Conn", conn)
					}
					time.Sleep(3 * time.Second)
					if got := socket.closed.Load(); got != test.closed {
						t.Errorf("got closed = %v, want %v", got, test.closed)
					}
					must.Succeed(t, conn.Close())
					time.Sleep(time.Minute)
				}
				if got := probes.Load(); got != 2 {
					t.Errorf("got %d probes, want 2", got)
				}
			})
		})
	}
}

func TestF13HangingProbeDoesNotHideAFailover(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old := &fakeSocket{port: 1}
		var dials atomic.Int64
		options := redis.NewFailoverClient(&redis.FailoverOptions{}).Options()
		options.Dialer = func(ctx context.Context, _, _ string) (net.Conn, error) {
			switch dials.Add(1) {
			case 1:
				return old, nil
			case 2:
				<-ctx.Done()
				return nil, ctx.Err()
			default:
				return &fakeSocket{port: 2}, nil
			}
		}
		client := redisstore.NewClient(options, nil)
		defer client.Close()
		conn, err := client.Options().Dialer(t.Context(), "tcp", redisclient.FailoverAddr)
		must.Succeed(t, err)
		defer conn.Close()

		time.Sleep(6 * time.Second)
		if !old.closed.Load() {
			t.Error("the connection to the old primary is open, want the second probe to have closed it")
		}
	})
}

func TestCopyOfASentinelClientForgetsADroppedConnection(t *testing.T) {
	t.Parallel()
	var first atomic.Pointer[weak.Pointer[fakeSocket]]
	options := redis.NewFailoverClient(&redis.FailoverOptions{}).Options()
	options.Dialer = func(context.Context, string, string) (net.Conn, error) {
		socket := &fakeSocket{port: 1}
		first.CompareAndSwap(nil, new(weak.Make(socket)))
		return socket, nil
	}
	client := redisstore.NewClient(options, nil)
	defer client.Close()

	_, err := client.Options().Dialer(t.Context(), "tcp", redisclient.FailoverAddr)
	must.Succeed(t, err)

	await.That(t, "the collection of the socket", func() bool {
		runtime.GC()
		return first.Load().Value() == nil
	})
}
