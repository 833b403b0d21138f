package leaderelection_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestWorkContextHasACancellationCause(t *testing.T) {
	ends := map[string]struct {
		end   func(*testing.T, *candidate)
		cause error
	}{
		"Stop":              {func(_ *testing.T, c *candidate) { _ = c.Stop() }, leaderelection.ErrStopped},
		"the caller's ctx":  {func(_ *testing.T, c *candidate) { c.cancel() }, leaderelection.ErrStopped},
		"Resign":            {func(t *testing.T, c *candidate) { _ = c.Resign(t.Context()) }, leaderelection.ErrResigned},
		"the lease expired": {func(_ *testing.T, c *candidate) { c.crash() }, leaderelection.ErrLeaseExpired},
		"the store says so": {func(t *testing.T, c *candidate) { c.depose(t) }, leaderelection.ErrDeposed},
	}
	for name, with := range ends {
		inFakeTime(t, name, func(t *testing.T) {
			c, works := leadRecording(t)
			ctx := <-works

			with.end(t, c)
			pass(ttl)

			must.Be(t, context.Cause(ctx), with.cause)
			must.Be(t, ctx.Err(), context.Canceled)
			must.Be(t, c.events.of(leaderelection.TermEnded)[0].Err, with.cause)
		})
	}
}

func TestWorkContextCarriesTheTermAndTheCallersValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type key struct{}
		want := time.Now().Add(time.Hour)
		ctx, cancel := context.WithDeadline(context.WithValue(t.Context(), key{}, "value"), want)
		defer cancel()
		c := newCandidate(t, memstore.New(), "a")
		err := c.Lead(ctx, func(ctx context.Context) error {
			if term, ok := leaderelection.TermFromContext(ctx); !ok || term != c.Term() || term == 0 {
				t.Errorf("the term is %d, %v; want %d", term, ok, c.Term())
			}
			if deadline, _ := ctx.Deadline(); !deadline.Equal(want) || ctx.Value(key{}) != "value" {
				t.Errorf("it has the deadline %v and the value %v", deadline, ctx.Value(key{}))
			}
			cancel()
			return nil
		})
		must.Be(t, err, nil)
	})
}

func TestACtxWithoutTermHasNone(t *testing.T) {
	if term, ok := leaderelection.TermFromContext(t.Context()); ok {
		t.Errorf("it has term %d", term)
	}
	if term, ok := leaderelection.TermFromContext(leaderelection.ContextWithTerm(t.Context(), 7)); !ok || term != 7 {
		t.Errorf("it has term %d, %v; want 7", term, ok)
	}
}

func TestLeaseRemainingRunsOut(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		before := c.LeaseRemaining()
		c.start(t).mustLead(t).crash()
		granted := c.LeaseRemaining()
		pass(time.Second)
		later := c.LeaseRemaining()
		pass(belief)
		if after := c.LeaseRemaining(); before != 0 || granted != belief || later != belief-time.Second || after != 0 {
			t.Errorf("left before the grant: %v, at it: %v, a second later: %v, in the end: %v", before, granted, later, after)
		}
	})
}

// Of three instances, each has work that ends at once: since there is nothing to do, or since no instance can do
// the job now. One begins per RetryInterval at the most, and fewer and fewer while it goes on.
func TestWorkThatReturnsImmediatelyCausesNoHotLoop(t *testing.T) {
	for name, takePart := range map[string]func(ctx context.Context, c *candidate, work func()) error{
		"Lead": func(ctx context.Context, c *candidate, work func()) error {
			return c.Lead(ctx, func(context.Context) error { work(); return nil })
		},
		"Once": func(ctx context.Context, c *candidate, work func()) error {
			_, err := c.Once(ctx, time.Hour, func(context.Context) error { work(); return leaderelection.ErrResigned })
			return err
		},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			store := memstore.New()
			starts := make(chan time.Time, 1000)
			for _, id := range []string{"a", "b", "c"} {
				c := newCandidate(t, store, id)
				c.link.breaks(slow(200*time.Microsecond, 200*time.Microsecond), everything...)
				c.run(t, func(ctx context.Context) error { return takePart(ctx, c, func() { starts <- time.Now() }) })
			}
			pass(time.Hour)
			if n := len(starts); n < 30 || n > 40 {
				t.Errorf("%d starts in an hour, want one every two minutes in the end", n)
			}
			for last := <-starts; len(starts) > 0; {
				next := <-starts
				if pause := next.Sub(last); pause < retry {
					t.Errorf("started after %v, want a RetryInterval at least", pause)
				}
				last = next
			}
		})
	}
}

func TestWorkThatFailsEndsLeadAfterTheRelease(t *testing.T) {
	// An error may itself wrap a reason for which terms end: that of another election.
	failures := map[string]error{
		"any":                 errBroken,
		"a cancelled call":    fmt.Errorf("fetch: %w", context.Canceled),
		"another's expiry":    fmt.Errorf("inner: %w", leaderelection.ErrLeaseExpired),
		"another's depostion": fmt.Errorf("inner: %w", leaderelection.ErrDeposed),
	}
	for name, failure := range failures {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a").lead(t, func(context.Context) error { return failure })

			c.mustReturn(t, failure)

			mustBeHeldBy(t, c.link.store, "")
		})
	}
}

func TestWorkErrorAtStopIsReturnedUnlessItIsACancellation(t *testing.T) {
	cases := map[string]struct{ returns, want error }{
		"nil":              {nil, nil},
		"its ctx's error":  {context.Canceled, nil},
		"its ctx's cause":  {fmt.Errorf("scheduler: %w", leaderelection.ErrStopped), nil},
		"a command's":      {errors.New("scheduler: signal: killed"), nil},
		"gRPC's":           {errors.New("rpc error: code = Canceled desc = context canceled"), nil},
		"lib/pq's":         {errors.New("pq: canceling statement due to user request"), nil},
		"database/sql's":   {sql.ErrTxDone, nil},
		"a server's":       {http.ErrServerClosed, nil},
		"something broken": {errBroken, errBroken},
	}
	for name, with := range cases {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a").lead(t, after(0, true, with.returns))
			c.mustStop(t)
			c.mustReturn(t, with.want)
		})
	}
}

func TestAnElectionWithinTheWorkOfAnotherReleasesItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given an election that is led within the work of another one
		outer := newCandidateWith(t, memstore.New(), leaderelection.Config{InstanceID: "outer"})
		inner := newCandidate(t, memstore.New(), "inner")
		outer.lead(t, func(ctx context.Context) error { return inner.Lead(ctx, untilCancelled) })
		inner.mustLead(t)

		// when the outer one is deposed
		outer.depose(t)
		pass(heartbeat)

		// then the inner one was stopped, and has given its lease back
		must.Be(t, inner.events.last(leaderelection.TermEnded).Err, leaderelection.ErrStopped)
		mustCount(t, 1, "releases", inner.link.sent(release))
	})
}

// One instance can't do the work, and ends at once each time. Another that can has the next
// turn, however long the first has waited for it.
func TestCandidateWhoseWorkReturnsImmediatelyYieldsToOthers(t *testing.T) {
	for range 10 { // by chance, it would be so half of the time
		asNewcomer(t, func(t *testing.T, a *candidate) {
			a.lead(t, func(context.Context) error { return nil })
			pass(16 * retry) // it is to wait for another 16
			b := a.rival(t, "b").lead(t, untilCancelled)
			pass(17 * retry)
			b.mustLead(t)
			if terms := len(b.events.of(leaderelection.Following)); terms > 1 {
				t.Errorf("b has followed in %d terms", terms)
			}
		})
	}
}

func TestErrorsIsEquatesOnlyResignations(t *testing.T) {
	finished := &leaderelection.TermError{Reason: contract.ReasonFinished}
	if !errors.Is(finished, leaderelection.ErrResigned) || errors.Is(finished, leaderelection.ErrStopped) || errors.Is(leaderelection.ErrDeposed, leaderelection.ErrResigned) {
		t.Error("errors.Is confuses the reasons")
	}
}

// That instance takes part no more, so its work can't end at once again.
func TestNoBackoffAfterFailedWork(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.lead(t, func(context.Context) error { return errBroken }).mustReturn(t, errBroken)
		a.rival(t, "b").start(t).mustLead(t)
	})
}
