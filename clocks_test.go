package leaderelection_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
)

// What happens to the two clocks of a machine, and what a leader makes of it.

func TestF01AfterAPauseTheFirstAnswerIsAlreadyRight(t *testing.T) {
	askers := map[string]func(*candidate, context.Context) bool{
		"IsLeader":              func(c *candidate, _ context.Context) bool { return c.IsLeader() },
		"Term":                  func(c *candidate, _ context.Context) bool { return c.Term() != 0 },
		"Err of the work's ctx": func(_ *candidate, ctx context.Context) bool { return ctx.Err() == nil },
	}
	for name, leads := range askers {
		inFakeTime(t, name, func(t *testing.T) {
			// given a leader
			c, works := leadRecording(t)
			ctx := <-works
			if !leads(c, ctx) {
				t.Fatal("it does not lead before the pause")
			}

			// when its process is paused past the deadline: both clocks have gone on, no timer has fired yet
			c.clocks.Jump(belief, belief)

			// then the first answer denies it
			if leads(c, ctx) {
				t.Error("it still leads after the pause")
			}
			synctest.Wait()
			must.Be(t, context.Cause(ctx), leaderelection.ErrLeaseExpired)
		})
	}
}

func TestF03AWallClockSetForwardCostsOneTermAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, works := leadRecording(t)

		c.clocks.Jump(0, time.Hour)
		c.mustNotLead(t)
		pass(10 * time.Minute)

		c.mustLead(t)
		mustCount(t, 1, "terms ended", c.events.of(leaderelection.TermEnded))
		const want = "leaderelection: the lease may have expired: the clock was set ahead by 1h0m0s, or the machine was paused for that long"
		if cause := context.Cause(<-works); !errors.Is(cause, leaderelection.ErrLeaseExpired) || cause.Error() != want {
			t.Errorf("the term ended because of %q, want %q", cause, want)
		}
	})
}

func TestF03WhatWasDeniedOnceStaysDenied(t *testing.T) {
	askers := map[string]func(*candidate, context.Context){
		"by IsLeader":                func(c *candidate, _ context.Context) { c.IsLeader() },
		"by Term":                    func(c *candidate, _ context.Context) { c.Term() },
		"by Err of the work's ctx":   func(_ *candidate, ctx context.Context) { _ = ctx.Err() },
		"while a renewal is missing": func(c *candidate, _ context.Context) { pass(heartbeat); c.IsLeader() },
	}
	for name, ask := range askers {
		inFakeTime(t, name, func(t *testing.T) {
			// given a leader whose next renewal is answered late
			c, works := leadRecording(t)
			ctx, term := <-works, c.Term()
			c.link.next(renew, slow(0, time.Second))

			// when the wall clock jumps forward, somebody asks, and it is set back again
			c.clocks.Jump(0, time.Hour)
			ask(c, ctx)
			c.clocks.Jump(0, -time.Hour)

			// then that term is over, for all who ask
			if c.Term() == term {
				t.Error("IsLeader came back in the same term")
			}
			if ctx.Err() == nil {
				t.Error("the work's ctx came back")
			}

			// and the next one begins as usual
			pass(2 * ttl)
			c.mustLead(t)
			if next := <-works; c.Term() <= term || next.Err() != nil {
				t.Errorf("term %d follows %d, the work's ctx says %v", c.Term(), term, next.Err())
			}
		})
	}
}

func TestF01ARenewalThatWasUnderWayDuringAPauseDoesNotReviveALapsedLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a leader with a renewal under way
		c, works := leadRecording(t)
		ctx, began := <-works, time.Now()
		c.link.next(renew, slow(0, time.Second))
		c.passToRenewal()

		// when its process is paused past the deadline, though not past that of the renewal
		left := time.Until(began.Add(belief))
		c.clocks.Jump(left, left)
		pass(time.Second)

		// then the term is over, though nobody had asked meanwhile
		must.Be(t, context.Cause(ctx), leaderelection.ErrLeaseExpired)
	})
}
