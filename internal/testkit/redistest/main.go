package redistest

import (
	"runtime"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"example.com/leaderelection/internal/testkit/servertest"
)

// Main implements TestMain for tests that mostly wait for servers and leases. It runs the given
// number of tests in parallel.
func Main(m *testing.M, parallel int) {
	servertest.Parallel(parallel)
	redis.SetLogger(&logging.VoidLogger{}) // go-redis would log the outages that tests cause on purpose
	// go-redis keeps dialing an unreachable server for a second, even after the client is closed.
	goleak.VerifyTestMain(lingeringMain{m}, ignoreDialer)
}

var ignoreDialer = goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/internal/pool.(*ConnPool).tryDial")

// lingeringMain runs the tests and then gives exiting goroutines extra time, which they need on a
// busy machine.
type lingeringMain struct{ *testing.M }

// Run returns the exit status.
func (m lingeringMain) Run() int {
	status := m.M.Run()
	for range 10 { // about 0.4s each
		// client-go stops its certificate reloader only when the transport is garbage collected.
		runtime.GC()
		if goleak.Find(ignoreDialer) == nil {
			break
		}
	}
	return status
}
