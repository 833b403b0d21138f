package leaderelection_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// Tests of calls in orders that programs get wrong. Each has a defined result, and none deadlocks.

func TestF29StopWithinAnObserverReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *candidate
		stopped := make(chan error, 1)
		stop := leaderelection.ObserverFunc(func(event leaderelection.Event) {
			if event.Kind == leaderelection.Renewed {
				stopped <- c.Stop()
			}
		})
		c = newCandidate(t, memstore.New(), "a", leaderelection.WithObserver(stop))
		c.start(t)
		must.Be(t, <-stopped, nil)
		c.mustReturn(t, nil)
	})
}

func TestF29StopConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a leader whose work takes a while to stop
		c := newCandidate(t, memstore.New(), "a").lead(t, slowToStop(t, time.Second)).mustLead(t)
		began := time.Now()

		// when it is stopped ten times at once
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				// then every call waits for the work
				c.mustStop(t)
				if took := time.Since(began); took < time.Second {
					t.Errorf("Stop returned after %v, before the work had ended", took)
				}
			})
		}
		all.Wait()
	})
}

func TestF29BeforeStartAndAfterStop(t *testing.T) {
	for name, started := range map[string]bool{"never started": false, "leading": true} {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			if started {
				c.start(t).mustLead(t)
			} else {
				must.Be(t, c.Resign(t.Context()), leaderelection.ErrNotLeader)
			}
			c.mustStop(t)
			c.start(t).mustReturn(t, leaderelection.ErrStopped)
			c.lead(t, untilCanceled).mustReturn(t, leaderelection.ErrStopped)
		})
	}
}

func TestF29StartAgainAfterCancellation(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		for range 3 {
			c.start(t).mustLead(t)
			c.cancel()
			c.mustReturn(t, nil)
			c.mustNotLead(t)
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		bids := len(c.link.sent(acquire))
		if err := c.Start(canceled); err != nil || len(c.link.sent(acquire)) > bids {
			t.Errorf("with a canceled context, Start = %v after %d bids, want nil after none", err, len(c.link.sent(acquire))-bids)
		}
	})
}

func TestF29StartTwiceAtOnce(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		must.Be(t, c.Start(t.Context()), leaderelection.ErrAlreadyStarted)
		must.Be(t, c.Lead(t.Context(), untilCanceled), leaderelection.ErrAlreadyStarted)

		// The first call is not affected.
		advance(time.Minute)
		c.mustLead(t)
	})
}

func TestF29StartAfterADrainTimeoutWaitsForTheOldWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a candidate whose work did not return within the drain timeout
		var running atomic.Int32
		work := func(ctx context.Context) error {
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			time.Sleep(time.Hour)
			return nil
		}
		c := newCandidate(t, memstore.New(), "a").lead(t, work).mustLead(t)
		c.cancel()
		c.mustReturn(t, leaderelection.ErrDrainTimeout)

		// when it is started again
		c.lead(t, work)

		// then it is not elected until the previous term's work has returned
		advance(30 * time.Minute)
		c.mustNotLead(t)

		// and if it is stopped in the meantime, it again waits only for the drain timeout
		c.cancel()
		c.mustReturn(t, leaderelection.ErrDrainTimeout)
		c.lead(t, work)
		if n := running.Load(); n != 1 {
			t.Errorf("got %d concurrent runs of the work, want 1", n)
		}
		advance(30 * time.Minute)
		c.mustLead(t)
		c.cancel()
		c.mustReturn(t, leaderelection.ErrDrainTimeout)
		advance(time.Hour)
	})
}

func TestNilArgumentsAreIgnoredOrRejected(t *testing.T) {
	_, err := leaderelection.New(nil, nil)
	mustContain(t, err, "needs a store")
	synctest.Test(t, func(t *testing.T) {
		c := newCandidate(t, memstore.New(), "a", nil, leaderelection.WithObserver(nil), leaderelection.WithLogger(nil))
		c.OnBecomeLeader(nil)
		c.OnLoseLeadership(nil)
		mustContain(t, c.Lead(t.Context(), nil), "work")
		c.start(t).mustLead(t)
	})
}
