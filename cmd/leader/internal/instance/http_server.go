package instance

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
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
