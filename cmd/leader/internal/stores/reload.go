package stores

import (
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
)

// lastGood holds the last value that was read successfully from files that are replaced while
// leader runs, such as certificates and passwords. A file may be missing or half written when a
// connection is opened, and the leader must not lose its lease because of that.
type lastGood[T any] struct {
	mu      sync.Mutex
	value   T
	failing bool // the last reload failed, and a warning was logged
	moved   bool // the last reload failed with errAddressChanged
}

// errAddressChanged means that a file now names another store. An instance that followed it could
// lead there while another instance still leads in the original store.
var errAddressChanged = errors.New("the address differs from the one that leader started with")

// reload calls read, and saves and returns the new value. If read fails, reload returns the last
// good value and logs a warning. Consecutive failures are logged only once, except that a change
// from errAddressChanged to another error, or the reverse, is logged again.
func (g *lastGood[T]) reload(read func(previous T) (T, error)) T {
	g.mu.Lock()
	defer g.mu.Unlock()
	next, err := read(g.value)
	moved := errors.Is(err, errAddressChanged)
	switch {
	case err == nil:
		g.value = next
	case g.failing && g.moved == moved:
	case moved:
		slog.Warn("store address changed; keeping the previous address and login until a restart", "error", err)
	default:
		slog.Warn("cannot reload a file; keeping its previous contents", "error", err)
	}
	g.failing, g.moved = err != nil, moved
	return g.value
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
