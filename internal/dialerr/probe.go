package dialerr

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// Server describes the server that a client expects to find at an address.
type Server struct {
	Name string // Redis, PostgreSQL or etcd
	TLS  bool   // the client uses TLS from the first byte

	verified atomic.Bool // the expected server has replied, so probing is no longer needed
}

// Dial is a function that opens a client's connections.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// WrapDial returns a dial function whose connections fail with a descriptive error if the peer is
// not the expected kind of server. The dial argument must return connections without TLS; a client
// that uses TLS must add it on top of the wrapped connections.
func (s *Server) WrapDial(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		plain, err := dial(ctx, network, address)
		if err != nil || s.verified.Load() {
			return plain, err
		}
		return &conn{Conn: plain, server: s, redial: func(ctx context.Context) (net.Conn, error) { return dial(ctx, network, address) }}, nil
	}
}

type conn struct {
	net.Conn
	server   *Server
	redial   func(context.Context) (net.Conn, error)
	mismatch atomic.Pointer[error]
}

// probeDelay is how long to wait for a server's first reply before probing the address. It is well
// below the 3s timeout of a renewal.
const probeDelay = time.Second

// Read checks that the first reply comes from the expected kind of server, and probes the address
// if no reply arrives within probeDelay.
func (c *conn) Read(p []byte) (int, error) {
	if c.server.verified.Load() {
		return c.Conn.Read(p)
	}
	timer := time.AfterFunc(probeDelay, func() {
		if c.probe() != nil {
			_ = c.Close()
		}
	})
	n, err := c.Conn.Read(p)
	timer.Stop()
	if n == 0 {
		return n, c.explain(err)
	}
	if mismatch := c.server.checkReply(p[:n]); mismatch != nil {
		return 0, mismatch
	}
	c.server.verified.Store(true)
	return n, err
}

// Write writes to the connection and explains errors as Read does. A write can be the first
// operation to notice that the server closed the connection, and the client then never reads what
// the server sent before closing.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.explain(err)
}

// SyscallConn implements [syscall.Conn], which clients use to check whether a connection is still
// alive.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	if plain, ok := c.Conn.(syscall.Conn); ok {
		return plain.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

func (c *conn) explain(err error) error {
	if err == nil || c.server.verified.Load() {
		return err
	}
	if mismatch := c.mismatch.Load(); mismatch != nil {
		return *mismatch
	}
	if errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) { // the client gave up
		return err
	}
	if mismatch := c.probe(); mismatch != nil {
		return mismatch
	}
	return err
}

// greetings are probe messages that make each kind of server identify itself: a line that is both a
// Redis command and an HTTP request, PostgreSQL's SSLRequest, and a TLS ClientHello. MySQL needs no
// greeting, because it sends the first message.
var greetings = []string{"GET /version HTTP/1.0\r\n\r\n", "\x00\x00\x00\x08\x04\xd2\x16\x2f", clientHello}

// clientHello offers TLS 1.2 and one cipher suite. Every TLS server responds to it, if only with an
// alert.
const clientHello = "\x16\x03\x01\x00\x2d\x01\x00\x00\x29\x03\x03" + "who answers at this address? ..." + "\x00\x00\x02\xc0\x2f\x01\x00"

// probe spends up to one second checking whether the connection's address belongs to the wrong kind
// of server or disagrees with the client about TLS. It records and returns the problem that it
// finds, if any.
func (c *conn) probe() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	mismatch := c.server.Probe(ctx, c.redial)
	if mismatch != nil {
		c.mismatch.Store(&mismatch)
	}
	return mismatch
}

// Probe probes the server that dial connects to, and returns an error if it is the wrong kind of
// server, disagrees with the client about TLS or is rejecting clients. It returns nil if it finds
// no problem. ctx must have a deadline.
func (s *Server) Probe(ctx context.Context, dial func(context.Context) (net.Conn, error)) error {
	results := make(chan error, len(greetings))
	for _, greeting := range greetings {
		go func() { results <- s.checkReply(greet(ctx, dial, greeting)) }()
	}
	for range greetings {
		if mismatch := <-results; mismatch != nil {
			return mismatch
		}
	}
	return nil
}

// greet sends greeting on a new connection and returns the start of the server's reply, which is
// empty if there is none.
func greet(ctx context.Context, dial func(context.Context) (net.Conn, error), greeting string) []byte {
	plain, err := dial(ctx)
	if err != nil {
		return nil
	}
	defer func() { _ = plain.Close() }()
	deadline, _ := ctx.Deadline()
	_ = plain.SetDeadline(deadline)
	_, _ = plain.Write([]byte(greeting)) // the server may have sent an error before closing, so read anyway
	reply := make([]byte, 1000)
	n, _ := plain.Read(reply)
	return reply[:n]
}

// checkReply returns an error if the first bytes from a server show that it is not the expected
// server or that it is rejecting clients. [Client.Explain] recognizes the errors for a wrong server
// and for a TLS mismatch.
func (s *Server) checkReply(reply []byte) error {
	kind := identify(reply)
	switch {
	case kind == "", kind == tlsServer && s.TLS:
		return nil
	case kind == tlsServer:
		return errors.New(expectsTLS)
	case s.TLS && (kind == s.Name || kind == webServer):
		return errors.New(noHandshake)
	case kind != s.Name:
		return errors.New(wrongServer + kind)
	case bytes.HasPrefix(reply, []byte("-ERR max number of clients")), bytes.HasPrefix(reply, []byte("-DENIED")):
		return errors.New(string(bytes.TrimSpace(reply[1:])))
	default:
		return nil
	}
}

const (
	tlsServer = "TLS"
	webServer = "a web server" // can be the expected server, or a proxy in front of it, without TLS
)

// identify returns the kind of server that starts its reply with the given bytes, or "" if they are
// not recognized.
func identify(reply []byte) string {
	hasPrefix := func(with string) bool { return bytes.HasPrefix(reply, []byte(with)) }
	switch {
	case hasPrefix("\x16\x03"), hasPrefix("\x15\x03"), hasPrefix("HTTP/") && bytes.Contains(reply, []byte("HTTPS server")):
		return tlsServer
	case hasPrefix("-"), hasPrefix("+"):
		return "Redis"
	case string(reply) == "S", string(reply) == "N":
		return "PostgreSQL"
	case hasPrefix("HTTP/") && bytes.Contains(reply, []byte("etcdserver")):
		return "etcd"
	case hasPrefix("HTTP/"), hasPrefix("<"):
		return webServer
	case len(reply) > 4 && reply[3] == 0 && reply[4] == 10:
		return "MySQL"
	default:
		return ""
	}
}
