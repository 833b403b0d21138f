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
	redis.SetLogger(&logging.VoidLogger{}) // which tells of servers that are not there, as they should not be
	// go-redis tries for a second longer whether a server is there that was not, also
	// after the client was closed.
	goleak.VerifyTestMain(patient{m}, stillDials)
}

var stillDials = goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/internal/pool.(*ConnPool).tryDial")

// patient gives what is ending the time for it that a busy machine takes.
type patient struct{ *testing.M }

// Run returns the exit status.
func (p patient) Run() int {
	status := p.M.Run()
	for range 10 { // some 0.4 s each
		// client-go stops its certificate reloader only when the transport is garbage collected.
		runtime.GC()
		if goleak.Find(stillDials) == nil {
			break
		}
	}
	return status
}
