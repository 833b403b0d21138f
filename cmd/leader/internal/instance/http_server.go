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
	clientTimeout  = 30 * time.Second // for a client to send its body, and to read the answer
	longestHeaders = 32 << 10         // what nginx passes on by default. A stream keeps them in memory while it lasts
)

// NewServer hangs up on clients that hang: enough of them would use up the open files that a process may have,
// and then nobody could ask. What net/http has to say goes into log.
func NewServer(handler http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength != 0 { // net/http lifts this deadline at the end of the body, so a stream goes on
				_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(clientTimeout))
			}
			handler.ServeHTTP(w, r)
		}),
		MaxHeaderBytes:    longestHeaders,
		ReadHeaderTimeout: 5 * time.Second,
		WriteTimeout:      clientTimeout, // a stream sets its own deadline
		IdleTimeout:       time.Minute,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
}

// Listen opens the address of --listen.
func Listen(address string) (net.Listener, error) {
	listener, err := net.Listen("tcp", address)
	if err == nil {
		return listener, nil
	}
	hint := ""
	if _, misspelt := errors.AsType[*net.AddrError](err); misspelt {
		hint = "\n  Give a host and a port, such as 127.0.0.1:4040"
	} else if dialerr.IsInUse(err) {
		hint = "\n  Another program listens there, perhaps another leader: choose another port"
	}
	return nil, fmt.Errorf("--listen %s: %w%s", address, err, hint)
}
