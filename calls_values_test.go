package leaderelection_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/memstore"
)

// A client's hook may reject a request that lacks a value.
func TestRequestsAfterATermCarryContextValuesButNoSpan(t *testing.T) {
	type work = func(context.Context) error
	methods := map[string]func(*candidate, context.Context, work) error{
		"Lead":        (*candidate).Lead,
		"TryLead":     (*candidate).TryLead,
		"RunSchedule": (*candidate).RunSchedule,
		"Once": func(c *candidate, ctx context.Context, job work) error {
			_, err := c.Once(ctx, leaderelection.PerSchedule, job)
			return err
		},
	}
	endings := map[string]func(*testing.T, *candidate){
		"finished": func(*testing.T, *candidate) {},
		"drained":  func(t *testing.T, c *candidate) { c.mustStop(t) },
		"deposed":  func(t *testing.T, c *candidate) { c.depose(t) },
		"lapsed":   func(_ *testing.T, c *candidate) { c.clocks.Jump(0, time.Minute) },
	}
	for method, call := range methods {
		for ending, end := range endings {
			inFakeTime(t, method+"/"+ending, func(t *testing.T) {
				advance(time.Hour - time.Second)
				c := newCandidate(t, memstore.New(), "a", leaderelection.WithSchedule(onTheHour{}))
				c.requireTenant(t)
				c.run(t, func(ctx context.Context) error { return call(c, withTenantAndSpan(ctx), taking(2*heartbeat)) })
				advance(time.Second)
				end(t, c.mustLead(t))
				advance(ttl)
				c.mustStop(t)
				if len(c.link.sent(release))+len(c.link.sent(reportDeposed)) == 0 {
					t.Error("got no release, want at least one")
				}
			})
		}
	}
}

func TestWithdrawalsCarryContextValuesButNoSpan(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		c.requireTenant(t)
		c.link.injectOnce(acquire, slow(ttl, 0))
		c.run(t, func(ctx context.Context) error { return c.Start(withTenantAndSpan(ctx)) })
		c.mustStop(t)
		advance(2 * ttl)
		mustCount(t, 2, "withdrawals before and after the late grant", c.link.sent(release))
	})
}

// A store may use a part of the margin, as the Redis stores do to share checks of their primary.
func TestRequestsCarryTheSafetyMargin(t *testing.T) {
	inFakeTime(t, "a renewal", func(t *testing.T) {
		const want = 123 * time.Millisecond
		c := newCandidate(t, memstore.New(), "a", leaderelection.WithSafetyMargin(want))
		var got atomic.Int64
		c.link.inject(func(ctx context.Context, execute func()) error {
			got.Store(int64(hooks.MarginFrom(ctx)))
			execute()
			return nil
		}, renew)
		c.start(t).mustLead(t)
		advance(heartbeat)
		if got := time.Duration(got.Load()); got != want {
			t.Errorf("got the margin %v, want %v", got, want)
		}
	})
}

func withTenantAndSpan(ctx context.Context) context.Context {
	return context.WithValue(context.WithValue(ctx, spanKey{}, span{}), tenantKey{}, "tenant")
}

// requireTenant fails the test if a request lacks the tenant of withTenantAndSpan. Only bids and
// renewals may have its span, because those of a single job or task do.
func (c *candidate) requireTenant(t *testing.T) {
	for _, o := range []operation{acquire, renew, release, reportDeposed, read, announce, retract} {
		c.link.inject(func(ctx context.Context, execute func()) error {
			if ctx.Value(tenantKey{}) == nil {
				t.Errorf("%s: the request has no tenant, want the caller's", o)
			}
			if ctx.Value(spanKey{}) != nil && o != acquire && o != renew {
				t.Errorf("%s: the request has a span, want none", o)
			}
			execute()
			return nil
		}, o)
	}
}
