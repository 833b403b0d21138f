package storetest

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/noclock"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestWorkingDatabasePasses(t *testing.T) {
	for name, server := range map[string]func(*memstore.Register) register.Register{
		"with a clock":    func(works *memstore.Register) register.Register { return works },
		"without a clock": func(works *memstore.Register) register.Register { return noclock.Register{Register: works} },
	} {
		for promise, check := range checks(server) {
			if broken := failures(t, check); len(broken) > 0 {
				t.Errorf("a server %s breaks %s: %q", name, promise, broken)
			}
		}
	}
}

// A test that can't fail is none. So each has its fault.
func TestBrokenDatabaseIsCaught(t *testing.T) {
	untested := checks(nil)
	for _, fault := range faults {
		for _, promise := range fault.caughtBy {
			delete(untested, promise)
			if check := checks(fault.in)[promise]; check == nil || len(failures(t, check)) == 0 {
				t.Errorf("%s did not catch a database that %s", promise, fault.name)
			}
		}
	}
	for promise := range untested {
		t.Errorf("no fault is caught by %s", promise)
	}
}

// A database that loses records must not say that it remembers, as the one in memory does.
func TestForgetfulDatabaseIsCaught(t *testing.T) {
	for memory, caught := range map[time.Duration]bool{register.Forever: true, 0: false} {
		broken := failures(t, func(t testing.TB) {
			server := &tampered{Register: memstore.NewRegister(), finds: func(e register.Entry) register.Entry {
				if e.Stamp == 0 { // there is no record
					e.Memory = memory
				}
				return e
			}}
			survivesLoss(&trial{TB: t, open: func() contract.Store { return register.New(server) }}, func(string) {
				server.Register = memstore.NewRegister()
			})
		})
		if len(broken) > 0 != caught {
			t.Errorf("with a Memory of %v where there is no record: %q", memory, broken)
		}
	}
}

// checks are all tests of both suites, on a database in memory.
func checks(in func(*memstore.Register) register.Register) map[string]func(testing.TB) {
	all := map[string]func(testing.TB){}
	for _, promise := range registerPromises {
		all[promise.name] = func(t testing.TB) {
			memory := memstore.NewRegister()
			promise.check(&database{TB: t, open: func() register.Register { return in(memory) }})
		}
	}
	for _, promise := range promises {
		all[promise.name] = func(t testing.TB) {
			memory := memstore.NewRegister()
			promise.check(&trial{TB: t, open: func() contract.Store { return register.New(in(memory)) }})
		}
	}
	return all
}

// failures returns what a test complains of. It runs in a bubble, where waiting takes no time.
func failures(t *testing.T, check func(testing.TB)) []string {
	t.Helper()
	r := &recorder{}
	synctest.Test(t, func(t *testing.T) {
		r.TB = t
		done := make(chan struct{})
		go func() {
			defer close(done)
			check(r)
		}()
		<-done
		time.Sleep(time.Hour) // for calls that were given up: a bubble ends only with its last goroutine
	})
	return r.failures
}

// recorder is a testing.TB that notes failures and does not fail.
type recorder struct {
	testing.TB
	mu       sync.Mutex
	failures []string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, fmt.Sprintf(format, args...))
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

func (r *recorder) Skip(...any) { runtime.Goexit() }
func (r *recorder) Helper()     {}
