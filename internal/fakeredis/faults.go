package fakeredis

import (
	"sync/atomic"
	"time"

	"github.com/alicebob/miniredis/v2/server"
)

// faults are what a test has asked the server to do wrong. Commands look at them without a lock.
type faults struct {
	message    atomic.Pointer[string] // answers every command, unless it is nil or ""
	refuseInfo atomic.Bool
	maskInfo   atomic.Bool
	behind     atomic.Int64 // the clock, in nanoseconds
}

// now is what the server's clock shows.
func (f *faults) now() time.Time { return time.Now().Add(-time.Duration(f.behind.Load())) }

// answer answers the command with an error, if it is to fail. A closed peer's is the server's own.
// A script that has begun runs to its end, as in Redis.
func (f *faults) answer(peer *server.Peer) bool {
	message := f.message.Load()
	if message == nil || *message == "" || peer.Closed() || isOfScript(peer) {
		return false
	}
	peer.WriteError(*message)
	return true
}
