package leaderelection_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// What becomes of a leader whose work can be frozen, when its wall clock alone says that the lease has
// lapsed: the clock was set ahead, or the machine was suspended.

// inDoubt plays a scene with such a leader, right after the jump. ask is what leader run does once it
// has frozen its command.
func inDoubt(t *testing.T, scene func(t *testing.T, c *candidate, work context.Context, ask func())) {
	synctest.Test(t, func(t *testing.T) {
		c := newCandidate(t, memstore.New(), "a")
		asks := machine.Freezes(c.Election)
		works := c.leadRecording(t)
		c.clocks.Jump(0, time.Hour)
		scene(t, c, <-works, func() {
			asks <- struct{}{}
			synctest.Wait()
		})
	})
}

func TestF03FrozenWorkGoesOnOnceTheStoreHasConfirmedTheLease(t *testing.T) {
	inDoubt(t, func(t *testing.T, c *candidate, work context.Context, ask func()) {
		c.mustNotLead(t)
		must.Be(t, work.Err(), nil)

		ask()

		c.mustLead(t)
		pass(ttl)
		c.clocks.Jump(0, time.Hour) // nobody asks, but the next heartbeat
		pass(ttl)
		c.mustLead(t)
		if ended := c.events.of(leaderelection.TermEnded); len(ended) > 0 || work.Err() != nil {
			t.Errorf("%d terms ended, and the ctx of the first says %v", len(ended), work.Err())
		}
	})
}

func TestF02FrozenWorkEndsIfSomebodyElseHasLed(t *testing.T) {
	inDoubt(t, func(t *testing.T, c *candidate, work context.Context, ask func()) {
		c.depose(t)
		ask()
		must.Be(t, context.Cause(work), leaderelection.ErrDeposed)
	})
}

func TestF02FrozenWorkEndsWithItsLeaseIfNobodyConfirmsThat(t *testing.T) {
	inDoubt(t, func(t *testing.T, c *candidate, work context.Context, ask func()) {
		c.crash()
		ask()
		pass(belief - 1)
		c.mustNotLead(t)
		must.Be(t, work.Err(), nil)
		pass(1)
		must.Be(t, context.Cause(work), leaderelection.ErrLeaseExpired)
	})
}

// The machine was suspended, and then its clock was set back. Only a renewal that was sent since shows
// who leads.
func TestF02DoubtOutlastsAClockThatIsSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCandidate(t, memstore.New(), "a")
		machine.Freezes(c.Election)
		c.lead(t, untilCancelled).mustLead(t)
		c.link.next(renew, slow(0, heartbeat+time.Second), blackHole, blackHole) // so the second is sent beside it
		c.passToRenewal()

		c.clocks.Jump(0, time.Hour)
		c.mustNotLead(t)
		c.clocks.Jump(0, -time.Hour)
		c.mustNotLead(t)
		pass(heartbeat + time.Second)

		c.mustNotLead(t)
		pass(heartbeat)
		c.mustLead(t)
		mustCount(t, 0, "terms ended", c.events.of(leaderelection.TermEnded))
	})
}

// Work that ends is frozen, too, and its time to end goes on.
func TestF03StoreIsAskedAtOnceWhileTheWorkEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, finish := newCandidate(t, memstore.New(), "a"), make(chan struct{})
		asks := machine.Freezes(c.Election)
		c.lead(t, func(context.Context) error { <-finish; return nil }).mustLead(t)
		go func() { _ = c.Stop() }()
		synctest.Wait()
		c.clocks.Jump(0, time.Hour)
		before := len(c.events.of(leaderelection.Renewed))
		asks <- struct{}{}
		synctest.Wait()
		mustCount(t, before+1, "renewals", c.events.of(leaderelection.Renewed))
		close(finish)
	})
}
