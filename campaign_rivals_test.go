package leaderelection_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// Several candidates, and who leads next.

func TestF10AnEndedTermNeverTouchesTheKeyAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a leader that was deposed, with work that takes its time to end
		a := newCandidate(t, memstore.New(), "a").lead(t, after(ttl, true, nil))
		b := a.rival(t, "b").start(t)
		a.link.breaks(slow(0, time.Millisecond), renew)
		a.depose(t)
		synctest.Wait()
		b.mustLead(t)

		// when its term and its work have ended
		pass(2 * ttl)
		a.mustNotLead(t)
		ended := a.events.last(leaderelection.TermEnded)
		must.Be(t, ended.Err, leaderelection.ErrDeposed)

		// then nothing was renewed or released in that term's name
		for _, renewal := range a.link.sent(renew) {
			if !renewal.sent.Before(ended.Time) {
				t.Errorf("a renewal was sent %v after the term had ended", renewal.sent.Sub(ended.Time))
			}
		}
		mustCount(t, 0, "releases", a.link.sent(release))
		b.mustLead(t)
	})
}

func TestF23TwoWithTheSameInstanceID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given two candidates with one name
		first := newCandidate(t, memstore.New(), "same").start(t)
		second := first.rival(t, "same").start(t)
		pass(time.Minute)

		// then one leads, and the other follows and says so
		first.mustLead(t)
		second.mustNotLead(t)
		if len(second.logs.saying(slog.LevelWarn, "same InstanceID")) == 0 {
			t.Errorf("the follower did not warn: %q", second.logs.at(slog.LevelWarn))
		}

		// and takes over like any other
		first.mustStop(t)
		synctest.Wait()
		second.mustLead(t)
	})
}

func TestF24CandidatesHonorEachOthersLeases(t *testing.T) {
	for name, ttls := range map[string][2]time.Duration{
		"the leader's is longer":   {30 * time.Second, 5 * time.Second},
		"the follower's is longer": {5 * time.Second, 30 * time.Second},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			// given a leader and a follower with different LockTTLs
			store := memstore.New()
			leader := newCandidateWith(t, store, leaderelection.Config{InstanceID: "a", LockTTL: ttls[0], HeartbeatInterval: time.Second}).start(t)
			follower := newCandidateWith(t, store, leaderelection.Config{InstanceID: "b", LockTTL: ttls[1], HeartbeatInterval: time.Second})
			follower.link.hints = silent
			follower.start(t)
			pass(time.Minute)
			leader.mustLead(t)

			// when the leader crashes
			renewals := leader.link.sent(renew)
			leader.crash()
			end := renewals[len(renewals)-1].sent.Add(ttls[0])

			// then the follower waits for the end of the lease that was granted
			time.Sleep(time.Until(end) - 1)
			follower.mustNotLead(t)
			leader.mustNotLead(t)
			pass(2*time.Millisecond + 1)
			follower.mustLead(t)
		})
	}
}

func TestF32AfterEveryLossItCampaignsAgain(t *testing.T) {
	losses := map[string]func(*testing.T, *candidate){
		"expired": func(_ *testing.T, c *candidate) {
			c.link.breaks(blackHole, everything...)
			pass(ttl)
			c.link.heal()
		},
		"deposed":   func(t *testing.T, c *candidate) { c.depose(t) },
		"suspended": func(_ *testing.T, c *candidate) { c.clocks.Jump(0, time.Hour) },
	}
	works := map[string]func(context.Context, *candidate) error{
		"work returns nil": func(ctx context.Context, _ *candidate) error { return untilCancelled(ctx) },
		"work returns its ctx's error": func(ctx context.Context, _ *candidate) error {
			<-ctx.Done()
			return ctx.Err()
		},
		"work returns an error of its own": func(ctx context.Context, _ *candidate) error {
			<-ctx.Done()
			return errBroken
		},
		"work sees it before its ctx ends": func(_ context.Context, c *candidate) error {
			for c.IsLeader() {
				time.Sleep(time.Millisecond)
			}
			return errBroken
		},
	}
	for loss, lose := range losses {
		for name, work := range works {
			inFakeTime(t, loss+", "+name, func(t *testing.T) {
				c := newCandidate(t, memstore.New(), "a")
				c.lead(t, func(ctx context.Context) error { return work(ctx, c) }).mustLead(t)
				for range 3 {
					term := c.Term()
					lose(t, c)
					pass(3 * ttl)
					if c.mustLead(t).Term() <= term {
						t.Errorf("term %d follows term %d", c.Term(), term)
					}
				}
			})
		}
	}
}

func TestF33TheResignerSitsOutOneRetryInterval(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		// when a leader that is alone resigns
		c.mustResign(t)
		resigned := time.Now()

		// then it leaves others one RetryInterval to win, and asks nothing meanwhile
		bids := len(c.link.sent(acquire))
		time.Sleep(time.Until(resigned.Add(retry)) - 1)
		mustCount(t, 0, "more bids", c.link.sent(acquire)[bids:])
		c.mustNotLead(t)
		pass(1)
		c.mustLead(t)
	})
}
