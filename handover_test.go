package leaderelection_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// stubborn is work that takes d to end after it was told to.
func stubborn(t *testing.T, d time.Duration) func(context.Context) error {
	t.Cleanup(func() { pass(d) }) // at the end of the test, it ends too
	return after(d, true, nil)
}

func TestF31TheLeaseIsReleasedOnlyAfterTheWorkHasEnded(t *testing.T) {
	for name, end := range map[string]func(*candidate){
		"Stop":         func(c *candidate) { _ = c.Stop() },
		"the ctx ends": func(c *candidate) { c.cancel() },
		"Resign":       func(c *candidate) { _ = c.Resign(context.Background()) },
	} {
		inFakeTime(t, name, func(t *testing.T) {
			// given a leader whose work takes twice its LockTTL to end, and a follower
			a := newCandidate(t, memstore.New(), "a").lead(t, stubborn(t, 2*ttl)).mustLead(t)
			b := a.rival(t, "b").start(t)
			pass(time.Minute)
			renewals := len(a.link.sent(renew))

			// when the term ends
			go end(a)
			synctest.Wait()

			// then nobody leads until the work has ended, since the lease is renewed
			for range int(2*ttl/time.Second) - 1 {
				pass(time.Second)
				a.mustNotLead(t)
				b.mustNotLead(t)
				mustBeHeldBy(t, a.link.store, "a")
			}
			if more := len(a.link.sent(renew)) - renewals; more < int(2*ttl/heartbeat)-1 {
				t.Errorf("%d renewals while the work was ending", more)
			}

			// and then the follower does, at once
			pass(time.Second)
			b.mustLead(t)
		})
	}
}

func TestF31WorkThatDoesNotEndKeepsItsLeaseForTheDrainTimeoutOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a leader whose work ends long after it was told to, and a follower
		const patience = 5 * time.Second
		a := newCandidate(t, memstore.New(), "a", leaderelection.WithDrainTimeout(patience)).lead(t, stubborn(t, time.Minute)).mustLead(t)
		b := a.rival(t, "b").start(t)
		pass(time.Minute)

		// when it is stopped
		stopped := time.Now()
		must.Be(t, a.Stop(), leaderelection.ErrDrainTimeout)
		a.mustReturn(t, leaderelection.ErrDrainTimeout)
		must.Be(t, a.Stop(), leaderelection.ErrDrainTimeout)
		if took := time.Since(stopped); took < patience || took > patience+time.Second {
			t.Errorf("Stop took %v, with a drain timeout of %v", took, patience)
		}

		// then the lease was left to expire, not released
		mustCount(t, 0, "releases", a.link.sent(release))
		renewals := a.link.sent(renew)
		end := renewals[len(renewals)-1].sent.Add(ttl)
		time.Sleep(time.Until(end) - 1)
		b.mustNotLead(t)
		pass(2*time.Millisecond + 1)
		b.mustLead(t)
	})
}

// A packet may be lost. Errors may come at once and pass: go-redis refuses to connect for a while after it
// could not, whether or not the server is back.
func TestAReleaseIsTriedAgain(t *testing.T) {
	refused := failing(errBroken)
	for name, faults := range map[string][]fault{"the first is lost": {blackHole}, "errors come at once": {refused, refused, refused, refused}, "none gets through": nil} {
		inFakeTime(t, name, func(t *testing.T) {
			a := newCandidate(t, memstore.New(), "a").start(t).mustLead(t)
			a.link.next(release, faults...)
			if faults == nil {
				a.link.breaks(refused, release)
			}

			a.mustStop(t)

			released, failed := len(a.events.of(leaderelection.Released)), a.events.last(leaderelection.ReleaseFailed).Err
			if faults == nil && (released > 0 || !errors.Is(failed, errBroken)) || faults != nil && (released != 1 || failed != nil) {
				t.Errorf("%d are reported as released, and one has failed: %v", released, failed)
			}
			if leader := leaderIn(t, a.link.store); (leader == "") != (faults != nil) {
				t.Errorf("%q holds the lease", leader)
			}
		})
	}
}

func TestAReleaseThatTakesLongIsNoDrainTimeout(t *testing.T) {
	for range 20 { // by chance, it would be one every other time
		synctest.Test(t, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a", leaderelection.WithDrainTimeout(time.Second)).start(t).mustLead(t)
			c.link.breaks(blackHole, release)
			must.Be(t, c.Stop(), nil)
		})
	}
}

// A store whose call is abandoned is told, and need not wait for its time limit.
func TestAbandonedRenewalNotifiesItsStore(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		var err error
		c.link.next(renew, func(ctx context.Context, _ func()) error {
			<-ctx.Done()
			err = ctx.Err()
			return err
		})
		c.passToRenewal()
		c.mustResign(t)
		synctest.Wait()
		must.Be(t, err, context.Canceled)
	})
}

// The runbook tells operators to look for this warning.
func TestWorkThatOutlastsALostLeaseIsLogged(t *testing.T) {
	for name, progress := range map[string]bool{"plain work": false, "work that calls Progress": true} {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			finish := make(chan struct{})
			defer close(finish)
			c.lead(t, func(ctx context.Context) error {
				if progress {
					leaderelection.Progress(ctx, time.Hour)
				}
				<-finish
				return nil
			}).mustLead(t)
			c.depose(t)
			pass(drain)
			c.mustNotLead(t)
			mustCount(t, 1, "warnings", c.logs.saying(slog.LevelWarn, "are still running"))
		})
	}
}
