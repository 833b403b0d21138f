package instance

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// maxConnections limits the open connections of a server, apart from streams.
	maxConnections = 256

	// minConnectionTime is how long a connection may stay open even if others are waiting, so that
	// it can send its request and get a response. With maxConnections, it admits 5,120 connections
	// per second, so a probe passes Linux's backlog of 4,096 within Kubernetes's timeout of 1s.
	minConnectionTime = 50 * time.Millisecond
)

// A connectionLimit bounds the memory that slow and idle clients can hold. At the limit, it closes
// the connection whose last request is the oldest, to make room for a new one. If the new connection
// had to wait instead, as with netutil.LimitListener, those clients would lock out the health probes.
//
// It never closes a stream, because the sidecar would take the end of /lead for the end of the
// application's work. Each streaming handler must therefore limit its own clients.
type connectionLimit struct {
	log *slog.Logger

	mu       sync.Mutex
	open     []openConnection // oldest first, without streams
	warnedAt time.Time
}

type openConnection struct {
	conn  net.Conn
	since time.Time
}

// connKey is the context key for a request's connection.
type connKey struct{}

// admit is the server's ConnContext. The server accepts no other connection until admit returns.
func (l *connectionLimit) admit(ctx context.Context, conn net.Conn) context.Context {
	for wait := l.makeRoom(); wait > 0; wait = l.makeRoom() {
		time.Sleep(wait)
	}
	l.add(conn)
	return context.WithValue(ctx, connKey{}, conn)
}

// makeRoom closes the oldest connections until there is room for another, and returns 0. If the
// oldest one is too new to be closed, it returns how long to wait.
func (l *connectionLimit) makeRoom() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.open) >= maxConnections {
		if wait := minConnectionTime - time.Since(l.open[0].since); wait > 0 {
			return wait
		}
		if time.Since(l.warnedAt) > time.Minute {
			l.warnedAt = time.Now()
			l.log.Warn("too many HTTP connections; closing the oldest", "limit", maxConnections)
		}
		_ = l.open[0].conn.Close()
		l.open = l.open[1:]
	}
	return 0
}

// observe is the server's ConnState.
func (l *connectionLimit) observe(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateActive: // a connection that is in use counts as new, so that its request is not cut off
		l.remove(conn)
		l.add(conn)
	case http.StateClosed:
		l.remove(conn)
	default:
	}
}

func (l *connectionLimit) add(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = append(l.open, openConnection{conn, time.Now()})
}

func (l *connectionLimit) remove(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = slices.DeleteFunc(l.open, func(c openConnection) bool { return c.conn == conn })
}

// serve calls handler, and exempts the connection from the limit while the response is a stream.
func (l *connectionLimit) serve(handler http.Handler, w http.ResponseWriter, r *http.Request) {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	stream := &streamWriter{ResponseWriter: w, onStart: func() { l.remove(conn) }}
	handler.ServeHTTP(stream, r)
	if stream.started {
		l.add(conn)
	}
}

// A streamWriter calls onStart before the first flush, which shows that a response is a stream.
type streamWriter struct {
	http.ResponseWriter
	onStart func()
	started bool
}

// FlushError implements [http.ResponseController.Flush].
func (w *streamWriter) FlushError() error {
	if !w.started {
		w.started = true
		w.onStart()
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap lets an [http.ResponseController] set deadlines.
func (w *streamWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
