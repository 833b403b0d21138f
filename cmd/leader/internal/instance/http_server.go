package instance

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"example.com/leaderelection/internal/dialerr"
)

const (
	clientTimeout = 30 * time.Second // for a client to send its body and read the response
	// maxHeaderBytes is nginx's default limit, which has room for the cookies and tokens of a login
	// proxy. It is low because a streaming response, such as /events, keeps the request's headers in
	// memory for as long as it lasts.
	maxHeaderBytes = 32 << 10
)

// NewServer returns an HTTP server that limits its connections and disconnects stalled clients, which
// could otherwise exhaust the process's memory or file descriptors and lock out all other clients.
// Errors from net/http are written to log as warnings.
func NewServer(handler http.Handler, log *slog.Logger) *http.Server {
	limit := &connectionLimit{log: log}
	return &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// Limit the time for reading the request's body. net/http clears the deadline once the
			// body has been read, so it does not cut off a streaming response.
			if r.ContentLength != 0 {
				_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(clientTimeout))
			}
			limit.serve(handler, w, r)
		}),
		ConnContext:       limit.admit,
		ConnState:         limit.observe,
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: 5 * time.Second,
		WriteTimeout:      clientTimeout, // a streaming handler overrides this deadline
		IdleTimeout:       time.Minute,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
}

// Listen listens on the TCP address given by --listen. Its errors include a hint for common
// mistakes.
func Listen(address string) (net.Listener, error) {
	listener, err := net.Listen("tcp", address)
	if err == nil {
		return lineLimitListener{listener.(*net.TCPListener)}, nil
	}
	hint := ""
	if _, malformed := errors.AsType[*net.AddrError](err); malformed {
		hint = "\n  Specify a host and a port, such as 127.0.0.1:4040"
	} else if dialerr.IsInUse(err) {
		hint = "\n  Another program, perhaps another leader process, is using this address: choose a different port"
	}
	return nil, fmt.Errorf("--listen %s: %w%s", address, err, hint)
}

// maxRequestLines is twice Apache's limit on header fields. net/http limits only the bytes of a
// header, and needs about 30 times as much memory if they form thousands of short fields.
const maxRequestLines = 200

var errTooManyLines = errors.New("the request has too many lines")

// lineLimitListener accepts connections that refuse a request of more than maxRequestLines.
type lineLimitListener struct{ *net.TCPListener }

func (l lineLimitListener) Accept() (net.Conn, error) {
	conn, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	return &lineLimitConn{TCPConn: conn}, nil
}

type lineLimitConn struct {
	*net.TCPConn
	lines atomic.Int64 // read since the last response
}

func (c *lineLimitConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	if c.lines.Add(int64(bytes.Count(p[:n], []byte("\n")))) > maxRequestLines {
		return 0, errTooManyLines
	}
	return n, err
}

func (c *lineLimitConn) Write(p []byte) (int, error) {
	c.lines.Store(0)
	return c.TCPConn.Write(p)
}
