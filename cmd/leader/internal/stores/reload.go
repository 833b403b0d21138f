package stores

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// lastGood holds the last value that was read successfully from files that are replaced while
// leader runs, such as certificates and passwords. A file may be missing or half written when a
// connection is opened, and the leader must not lose its lease because of that.
type lastGood[T any] struct {
	mu      sync.Mutex
	value   T
	reading <-chan struct{} // closed when the current read returns or times out; nil if there is none
	failing bool            // the last reload failed, and a warning was logged
	moved   bool            // the last reload failed with errAddressChanged
}

// errAddressChanged means that a file now names another store. An instance that followed it could
// lead there while another instance still leads in the original store.
var errAddressChanged = errors.New("the address differs from the one that leader started with")

// slowRead is how long a read may block before a warning is logged.
const slowRead = 10 * time.Second

var errSlowRead = fmt.Errorf("reading a password, config or TLS file has taken more than %v", slowRead)

// reloadTimeout returns how long a new connection waits for its files. A renewal may be waiting for
// that connection, so for a candidate (a command with l.TTL set) the wait is a negligible part of
// the lease.
func (l Location) reloadTimeout() time.Duration { return cmp.Or(l.TTL/40, Timeout/2) }

// reload calls read, and saves and returns the new value. If read fails or does not return within
// the timeout, reload returns the last good value.
//
// A read from a network volume can block indefinitely, and cannot be canceled. It therefore runs in
// the background, and later calls share it and its deadline instead of starting another.
func (g *lastGood[T]) reload(timeout time.Duration, read func(previous T) (T, error)) T {
	g.mu.Lock()
	if g.reading == nil {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		g.reading = ctx.Done()
		go func() {
			defer cancel()
			g.refresh(read)
		}()
	}
	done := g.reading
	g.mu.Unlock()
	<-done
	return g.get()
}

func (g *lastGood[T]) refresh(read func(previous T) (T, error)) {
	slow := time.AfterFunc(slowRead, func() { g.report(errSlowRead) })
	next, err := read(g.get())
	slow.Stop()
	g.report(err)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reading = nil
	if err == nil {
		g.value = next
	}
}

// report logs a failed read. Consecutive failures are logged only once, except that a change from
// errAddressChanged to another error, or the reverse, is logged again.
func (g *lastGood[T]) report(err error) {
	moved := errors.Is(err, errAddressChanged)
	g.mu.Lock()
	isRepeated := g.failing && g.moved == moved
	g.failing, g.moved = err != nil, moved
	g.mu.Unlock()
	switch {
	case err == nil || isRepeated:
	case moved:
		slog.Warn("store address changed; keeping the previous address and login until a restart", "error", err)
	default:
		slog.Warn("cannot reload a file; keeping its previous contents", "error", err)
	}
}

func (g *lastGood[T]) get() T {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.value
}

func (g *lastGood[T]) set(value T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.value = value
}

// MarshalJSON encodes the last good value, so that it can be passed to the guardian process.
func (g *lastGood[T]) MarshalJSON() ([]byte, error) { return json.Marshal(g.get()) }

// UnmarshalJSON is the reverse of MarshalJSON.
func (g *lastGood[T]) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &g.value) }
