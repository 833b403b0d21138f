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
	// maxKeptAlive limits the connections that stay open between requests. All others are closed after
	// one response, which announces that, so a large pool of clients gets no errors.
	maxKeptAlive = 128

	// maxConnections limits those other connections, apart from streams.
	maxConnections = 512

	// minConnectionTime is how long a connection may stay open even if others are waiting, so that a
	// busy client can send its request. With maxConnections, it admits 2,048 connections per second.
	minConnectionTime = 250 * time.Millisecond
)

// A connectionLimit bounds the memory that slow and idle clients can hold. At the limit, it closes
// the oldest connection to make room for a new one. If the new connection had to wait instead, as
// with netutil.LimitListener, those clients would lock out the health probes.
//
// It never closes a stream, because the sidecar would take the end of /lead for the end of the
// application's work. Each streaming handler must therefore limit its own clients.
type connectionLimit struct {
	log *slog.Logger

	mu        sync.Mutex
	keptAlive []net.Conn
	open      []openConnection // oldest first, without streams and keptAlive
	warnedAt  time.Time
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
	if state != http.StateClosed {
		return
	}
	l.remove(conn)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keptAlive = slices.DeleteFunc(l.keptAlive, func(c net.Conn) bool { return c == conn })
}

// keepAlive reports whether conn may stay open after its request, and reserves a place for it if so.
func (l *connectionLimit) keepAlive(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.keptAlive) < maxKeptAlive && !slices.Contains(l.keptAlive, conn) {
		l.keptAlive = append(l.keptAlive, conn)
	}
	return slices.Contains(l.keptAlive, conn)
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

// serve calls handler. It exempts the connection from being closed early if it is kept alive, or once
// its response turns out to be a stream.
func (l *connectionLimit) serve(handler http.Handler, w http.ResponseWriter, r *http.Request) {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	if l.keepAlive(conn) {
		l.remove(conn)
	} else {
		w.Header().Set("Connection", "close")
	}
	handler.ServeHTTP(&streamWriter{ResponseWriter: w, onStart: sync.OnceFunc(func() { l.remove(conn) })}, r)
}

// A streamWriter calls onStart before it flushes, which shows that a response is a stream.
type streamWriter struct {
	http.ResponseWriter
	onStart func()
}

// FlushError implements [http.ResponseController.Flush].
func (w *streamWriter) FlushError() error {
	w.onStart()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap lets an [http.ResponseController] set deadlines.
func (w *streamWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
