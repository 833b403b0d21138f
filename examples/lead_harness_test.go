package examples_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

var errWork = errors.New("the work failed")

type workFunc = func(context.Context) error

// A leadFunc is an example that wraps Lead.
type leadFunc func(context.Context, *leaderelection.Election, workFunc) error

// A replica is an instance that runs a leadFunc.
type replica struct {
	*leaderelection.Election
	cancel func()
	result chan error
	terms  atomic.Int32 // calls of the work
}

func startReplica(t *testing.T, election *leaderelection.Election, lead leadFunc, work workFunc) *replica {
	ctx, cancel := context.WithCancel(t.Context())
	r := &replica{Election: election, cancel: cancel, result: make(chan error, 1)}
	runUntilCleanup(t, func(context.Context) error {
		r.result <- lead(ctx, election, func(ctx context.Context) error {
			r.terms.Add(1)
			return work(ctx)
		})
		return nil
	})
	return r
}

// startInFakeTime starts a replica with the default settings, and gives it time for its first bid.
func startInFakeTime(t *testing.T, store contract.Store, lead leadFunc, work workFunc) *replica {
	t.Helper()
	election, err := leaderelection.New(store, nil)
	must.Succeed(t, err)
	r := startReplica(t, election, lead, work)
	time.Sleep(100 * time.Millisecond)
	return r
}

// expectLeadsAfter advances the fake time, and then checks whether r is the leader.
func (r *replica) expectLeadsAfter(t *testing.T, wait time.Duration, want bool) {
	t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	if got := r.IsLeader(); got != want {
		t.Fatalf("after %v: got IsLeader = %t, want %t", wait, got, want)
	}
}

// expectToSucceed checks that r leads once the leader, whose call has just returned result, has no
// running work. Work that has caused ErrDrainTimeout runs for another half minute in these tests.
func (r *replica) expectToSucceed(t *testing.T, result error) {
	t.Helper()
	if errors.Is(result, leaderelection.ErrDrainTimeout) {
		r.expectLeadsAfter(t, 25*time.Second, false)
	}
	r.expectLeadsAfter(t, 15*time.Second, true)
}

// expectResult waits for the call to return, and checks that its result matches all given errors.
func (r *replica) expectResult(t *testing.T, want error, also ...error) {
	t.Helper()
	select {
	case err := <-r.result:
		for _, part := range append(also, want) {
			must.Be(t, err, part)
		}
	case <-time.After(3 * time.Minute):
		t.Fatalf("the call is still running, want the result %v", want)
	}
}

// stopsAfter returns work that runs until it is canceled, and then needs some time to return.
func stopsAfter(delay time.Duration, result error) workFunc {
	return func(ctx context.Context) error {
		<-ctx.Done()
		time.Sleep(delay)
		return result
	}
}

var idleWork = stopsAfter(0, nil)

// testStopsLikeLead checks that lead waits for its work at a stop, and hides no error.
func testStopsLikeLead(t *testing.T, lead leadFunc) {
	stops := map[string]func(*replica){
		"cancel": func(r *replica) { r.cancel() },
		"Stop":   func(r *replica) { _ = r.Stop() },
	}
	for name, test := range map[string]struct {
		work workFunc
		want error
	}{
		"slow":              {work: stopsAfter(20*time.Second, nil)},
		"returns the cause": {work: stopsAfter(20*time.Second, leaderelection.ErrStopped)},
		"failed flush":      {work: stopsAfter(20*time.Second, errWork), want: errWork},
		"does not stop":     {work: stopsAfter(time.Minute, nil), want: leaderelection.ErrDrainTimeout},
	} {
		for how, stop := range stops {
			t.Run(name+"/"+how, func(t *testing.T) {
				inFakeTime(t, func(t *testing.T) {
					store := memstore.New()
					first := startInFakeTime(t, store, lead, test.work)
					second := startInFakeTime(t, store, lead, idleWork)
					go stop(first)
					second.expectLeadsAfter(t, 19*time.Second, false)
					first.expectResult(t, test.want)
					second.expectToSucceed(t, test.want)
				})
			})
		}
	}
}
