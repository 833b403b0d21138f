// Package fakeredis provides an in-process Redis for the demo and for tests. It extends miniredis
// with the INFO fields that this library needs (replication ID, uptime and command statistics) and
// with fault injection.
//
// Keys expire according to time.Now, so inside a testing/synctest bubble the server follows the
// bubble's clock. Use [Server.Dial] there, because it needs no socket.
//
// Unlike real Redis, it has no replicas (WAIT returns 0), memory limits, ACLs or CONFIG, and INFO
// inside MULTI is executed immediately instead of being queued.
package fakeredis

import (
	"crypto/fips140"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Server is a fake Redis server that keeps its address across restarts. All methods are safe for
// concurrent use.
type Server struct {
	// These fields hold the injected faults. Commands read them without a lock.
	message    atomic.Value // a string; if not empty, every command fails with this error
	refuseInfo atomic.Bool
	maskInfo   atomic.Bool
	behind     atomic.Int64 // how far the clock has been set back, in nanoseconds

	// mu is held while adding a connection and while restarting, so that each connection belongs to
	// exactly one incarnation (one run of the server, between two restarts). The hook that runs
	// before each command, incarnation.intercept, must not acquire mu, because a restart holds it
	// while waiting for commands that are still in the hook.
	mu       sync.Mutex
	current  *incarnation
	listener net.Listener
	accepts  sync.WaitGroup
	closed   bool
}

// Option configures a [Server] created by [New].
type Option func(*Server)

// WithUptime makes the server report an initial uptime of d, like a server that cannot have lost
// data recently. A restart resets the uptime to 0.
func WithUptime(d time.Duration) Option {
	return func(s *Server) { s.current.started = s.now().Add(-d) }
}

// New returns a server that is reachable through [Server.Dial]. It does not listen on a socket
// until [Server.Start] is called.
func New(opts ...Option) *Server {
	s := &Server{}
	s.current = s.newIncarnation()
	for _, opt := range opts {
		opt(s)
	}
	return s
}

// Start listens on a free port of the loopback interface. Call it once, before Close.
func (s *Server) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s.listener = listener
	s.accepts.Go(func() { s.accept(listener) })
	return nil
}

// accept serves connections until the server is closed. The listener stays open across restarts,
// because another process could take the port if it were released even briefly.
func (s *Server) accept(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil || s.serve(conn) != nil {
			return
		}
	}
}

func (s *Server) serve(conn net.Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = conn.Close()
		return net.ErrClosed
	}
	// miniredis names scripts by their SHA-1, which panics in strict FIPS mode. The connection's
	// goroutine inherits the exemption.
	fips140.WithoutEnforcement(func() { s.current.mini.Server().ServeConn(conn) })
	return nil
}

// Addr returns the host:port address that the server listens on. Start must have been called.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Dial returns an in-memory connection to the server, for use in the Dialer option of go-redis. It
// returns [net.ErrClosed] after Close.
func (s *Server) Dial() (net.Conn, error) {
	client, server := net.Pipe()
	if err := s.serve(server); err != nil {
		return nil, err
	}
	return client, nil
}

// Restart simulates a restart without persistence. It discards all data and scripts, closes all
// connections, and gives the server a new replication ID and an uptime of 0. The port stays the
// same.
func (s *Server) Restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.current.stop()
		s.current = s.newIncarnation()
	}
}

// now returns the time on the server's clock.
func (s *Server) now() time.Time { return time.Now().Add(-time.Duration(s.behind.Load())) }

// SetClockBack sets the server's clock back by the given duration. Keys keep their absolute expiry
// times on that clock, so they live correspondingly longer. The setting survives restarts.
func (s *Server) SetClockBack(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mini := s.current.mini
	mini.SetTime(s.now())
	mini.DB(0) // accounts for the time that has passed since the last command
	s.behind.Add(int64(by))
	mini.SetTime(s.now())
	mini.FastForward(-by)
}

// SetError makes every command fail with the given error, such as "LOADING Redis is loading the
// dataset in memory", until it is called with "". The setting survives restarts.
func (s *Server) SetError(message string) { s.message.Store(message) }

// RefuseInfo sets whether INFO is rejected, as it is for a user whose ACL does not allow it. The
// setting survives restarts.
func (s *Server) RefuseInfo(refuse bool) { s.refuseInfo.Store(refuse) }

// MaskInfo sets whether INFO reports only the version, as some proxies and managed services do. The
// setting survives restarts.
func (s *Server) MaskInfo(mask bool) { s.maskInfo.Store(mask) }

// Close stops the server permanently, closes its connections and waits for its goroutines to exit.
func (s *Server) Close() {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		if s.listener != nil {
			_ = s.listener.Close()
		}
		s.current.stop()
	}
	s.mu.Unlock()
	s.accepts.Wait()
}
