package leaderelection_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/memstore"
)

// deaf is a log handler that never returns before the end of the test.
type deaf struct {
	slog.Handler
	unblock <-chan struct{}
}

func (deaf) Enabled(context.Context, slog.Level) bool    { return true }
func (d deaf) Handle(context.Context, slog.Record) error { <-d.unblock; return nil }

func TestF38UserCodeThatHangsHarmsNobody(t *testing.T) {
	for _, what := range []string{"a become callback", "an observer", "a log handler", "work that ignores its ctx"} {
		inFakeTime(t, what, func(t *testing.T) {
			// given many elections on one store, one of which hangs in user code
			unblock := make(chan struct{})
			defer close(unblock)
			hang, work := func() { <-unblock }, untilCancelled
			var option leaderelection.Option
			switch what {
			case "an observer":
				option = leaderelection.WithObserver(leaderelection.ObserverFunc(func(leaderelection.Event) { hang() }))
			case "a log handler":
				option = leaderelection.WithLogger(slog.New(deaf{slog.DiscardHandler, unblock}))
			case "work that ignores its ctx":
				work = func(context.Context) error { hang(); return nil }
			}
			store := memstore.New()
			of := func(election int) leaderelection.Config {
				return leaderelection.Config{InstanceID: "a", RedisKeyName: fmt.Sprintf("election-%d", election)}
			}
			hung := newCandidateWith(t, store, of(0), option)
			if what == "a become callback" {
				hung.OnBecomeLeader(hang)
			}
			hung.lead(t, work)
			others := make([]*candidate, 8)
			for i := range others {
				others[i] = newCandidateWith(t, store, of(i+1)).start(t)
			}

			// when some minutes pass
			pass(3 * time.Minute)

			// then all lead in their first term, the one that hangs too
			for _, c := range append(others, hung) {
				c.mustLead(t)
				mustCount(t, 1, "bids", c.link.sent(acquire))
				if renewals, least := len(c.link.sent(renew)), int(3*time.Minute/heartbeat)-1; renewals < least {
					t.Errorf("%d renewals, want %d at least", renewals, least)
				}
			}
		})
	}
}

func TestF38ALogHandlerThatHangsDelaysNoStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unblock := make(chan struct{})
		defer close(unblock)
		c := newCandidate(t, memstore.New(), "a", leaderelection.WithLogger(slog.New(deaf{slog.DiscardHandler, unblock}))).start(t)
		pass(time.Minute)

		within(t, 2*time.Second, func() { c.mustStop(t) })

		mustBeHeldBy(t, c.link.store, "")
	})
}
