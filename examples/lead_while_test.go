package examples_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/examples"
	"example.com/leaderelection/memstore"
)

var errUnhealthy = errors.New("unhealthy")

func leadWhile(check func(context.Context) error) leadFunc {
	return func(ctx context.Context, election *leaderelection.Election, work workFunc) error {
		return examples.LeadWhile(ctx, election, check, work)
	}
}

func leadUnless(isUnhealthy func() bool) leadFunc {
	return leadWhile(func(context.Context) error {
		if isUnhealthy() {
			return errUnhealthy
		}
		return nil
	})
}

var alwaysHealthy = leadUnless(func() bool { return false })

func TestLeadWhileStopsLikeLead(t *testing.T) { testStopsLikeLead(t, alwaysHealthy) }

func TestLeadWhileElectsOnlyHealthyInstances(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var firstIsDown, secondIsDown atomic.Bool
		store := memstore.New()
		first := startInFakeTime(t, store, leadUnless(firstIsDown.Load), stopsAfter(20*time.Second, nil))
		second := startInFakeTime(t, store, leadUnless(secondIsDown.Load), idleWork)

		firstIsDown.Store(true)
		second.expectLeadsAfter(t, 19*time.Second, false) // the first one's work is still stopping
		second.expectLeadsAfter(t, 3*time.Second, true)
		secondIsDown.Store(true)
		second.expectLeadsAfter(t, 75*time.Second, false)
		firstIsDown.Store(false)
		first.expectLeadsAfter(t, 6*time.Second, true)
		if got := first.terms.Load() + second.terms.Load(); got != 3 {
			t.Errorf("got %d terms, want 3", got)
		}
		second.cancel()
		second.expectResult(t, nil)
	})
}

func TestLeadWhileDoesNotSpinWithAFlappingCheck(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		store := memstore.New()
		start := func() *replica {
			var checks atomic.Int32
			return startInFakeTime(t, store, leadUnless(func() bool {
				time.Sleep(time.Millisecond)
				return checks.Add(1)%2 == 0
			}), idleWork)
		}
		first := start()
		second := start()
		time.Sleep(59 * time.Second)
		if got := first.terms.Load() + second.terms.Load(); got == 0 || got > 24 {
			t.Errorf("got %d terms in a minute, want 1 to 24", got)
		}
	})
}

func TestLeadWhileHandsOverWhenTheCheckHangs(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var hangs atomic.Bool
		store := memstore.New()
		startInFakeTime(t, store, leadWhile(func(ctx context.Context) error {
			if hangs.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}), idleWork)
		second := startInFakeTime(t, store, alwaysHealthy, idleWork)
		second.expectLeadsAfter(t, time.Minute, false)
		hangs.Store(true)
		second.expectLeadsAfter(t, 7*time.Second, true)
	})
}

func TestLeadWhileReturnsTheErrorsOfAnUnhealthyLeader(t *testing.T) {
	for name, test := range map[string]struct {
		work workFunc
		want error
	}{
		"notices first": {work: failsAfter(500 * time.Millisecond), want: errWork},
		"failed flush":  {work: stopsAfter(0, errWork), want: errWork},
		"does not stop": {work: stopsAfter(time.Minute, nil), want: leaderelection.ErrDrainTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				var isDown atomic.Bool
				store := memstore.New()
				first := startInFakeTime(t, store, leadUnless(isDown.Load), test.work)
				second := startInFakeTime(t, store, alwaysHealthy, idleWork)
				isDown.Store(true)
				first.expectResult(t, test.want)
				second.expectToSucceed(t, test.want)
			})
		})
	}
}
