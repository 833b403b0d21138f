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

// Server is the one that is wanted.
type Server struct {
	Name string // Redis, PostgreSQL or etcd
	TLS  bool   // from the first byte on

	met atomic.Bool // it has answered, so that nothing is suspected any more
}

// Dial is how a client connects.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// By returns dial, with connections whose errors name a wrong server. TLS goes on top of them.
func (s *Server) By(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		plain, err := dial(ctx, network, address)
		if err != nil || s.met.Load() {
			return plain, err
		}
		return &conn{Conn: plain, server: s, again: func(ctx context.Context) (net.Conn, error) { return dial(ctx, network, address) }}, nil
	}
}

type conn struct {
	net.Conn
	server *Server
	again  func(context.Context) (net.Conn, error)
	wrong  atomic.Pointer[error]
}

// patience is how long a server may be silent before others are suspected. A renewal has three seconds.
const patience = time.Second

// Read looks at the first answer, and asks who is there if none comes.
func (c *conn) Read(p []byte) (int, error) {
	if c.server.met.Load() {
		return c.Conn.Read(p)
	}
	silence := time.AfterFunc(patience, func() {
		if c.ask() != nil {
			_ = c.Close()
		}
	})
	n, err := c.Conn.Read(p)
	silence.Stop()
	if n == 0 {
		return n, c.explain(err)
	}
	if wrong := c.server.finds(p[:n]); wrong != nil {
		return 0, wrong
	}
	c.server.met.Store(true)
	return n, err
}

// Write may be what notices that the server has hung up. What it has said before is lost to the client then.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.explain(err)
}

// SyscallConn is what clients use to see whether a connection still lives.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	if plain, ok := c.Conn.(syscall.Conn); ok {
		return plain.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

func (c *conn) explain(err error) error {
	if err == nil || c.server.met.Load() {
		return err
	}
	if wrong := c.wrong.Load(); wrong != nil {
		return *wrong
	}
	if errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) { // the client has given up
		return err
	}
	if wrong := c.ask(); wrong != nil {
		return wrong
	}
	return err
}

// greetings have each kind of server say something that gives it away: a command that Redis knows as well as HTTP,
// a question of PostgreSQL's, and the beginning of TLS. MySQL speaks first.
var greetings = []string{"GET /version HTTP/1.0\r\n\r\n", "\x00\x00\x00\x08\x04\xd2\x16\x2f", hello}

// hello offers TLS 1.2 and one cipher. Whoever speaks TLS answers it, if only by a refusal.
const hello = "\x16\x03\x01\x00\x2d\x01\x00\x00\x29\x03\x03" + "who answers at this address? ..." + "\x00\x00\x02\xc0\x2f\x01\x00"

// ask takes a second at most.
func (c *conn) ask() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	wrong := c.server.Ask(ctx, c.again)
	if wrong != nil {
		c.wrong.Store(&wrong)
	}
	return wrong
}

// Ask returns what is wrong with the server to which dial connects, nil if nobody knows. ctx has a deadline.
func (s *Server) Ask(ctx context.Context, dial func(context.Context) (net.Conn, error)) error {
	answers := make(chan error, len(greetings))
	for _, greeting := range greetings {
		go func() { answers <- s.finds(greet(ctx, dial, greeting)) }()
	}
	for range greetings {
		if wrong := <-answers; wrong != nil {
			return wrong
		}
	}
	return nil
}

// greet returns how a server answers, nil if it doesn't.
func greet(ctx context.Context, dial func(context.Context) (net.Conn, error), greeting string) []byte {
	plain, err := dial(ctx)
	if err != nil {
		return nil
	}
	defer func() { _ = plain.Close() }()
	deadline, _ := ctx.Deadline()
	_ = plain.SetDeadline(deadline)
	_, _ = plain.Write([]byte(greeting)) // it may have hung up, and yet have said why
	answer := make([]byte, 1000)
	n, _ := plain.Read(answer)
	return answer[:n]
}

// finds returns what is wrong if a server begins so, in words that Client.Explain knows.
func (s *Server) finds(answer []byte) error {
	who := speaker(answer)
	switch {
	case who == "", who == byTLS && s.TLS:
		return nil
	case who == byTLS:
		return errors.New(expectsTLS)
	case s.TLS && (who == s.Name || who == web):
		return errors.New(noHandshake)
	case who != s.Name:
		return errors.New(wrongServer + who)
	case bytes.HasPrefix(answer, []byte("-ERR max number of clients")), bytes.HasPrefix(answer, []byte("-DENIED")):
		return errors.New(string(bytes.TrimSpace(answer[1:])))
	default:
		return nil
	}
}

const (
	byTLS = "TLS"
	web   = "a web server" // perhaps the wanted one, or a proxy before it, that misses TLS
)

// speaker returns who begins so, "" if nobody knows.
func speaker(answer []byte) string {
	begins := func(with string) bool { return bytes.HasPrefix(answer, []byte(with)) }
	switch {
	case begins("\x16\x03"), begins("\x15\x03"), begins("HTTP/") && bytes.Contains(answer, []byte("HTTPS server")):
		return byTLS
	case begins("-"), begins("+"):
		return "Redis"
	case string(answer) == "S", string(answer) == "N":
		return "PostgreSQL"
	case begins("HTTP/") && bytes.Contains(answer, []byte("etcdserver")):
		return "etcd"
	case begins("HTTP/"), begins("<"):
		return web
	case len(answer) > 4 && answer[3] == 0 && answer[4] == 10:
		return "MySQL"
	default:
		return ""
	}
}
