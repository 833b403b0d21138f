package leaderelection_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// resign ends a term and waits until the next one has begun.
func resign(t *testing.T, c *candidate) {
	t.Helper()
	c.mustResign(t)
	pass(retry)
	c.mustLead(t)
}

func TestF27BecomeAndLoseAlternateInTheOrderOfTheirRegistration(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		var diary diary
		c.OnBecomeLeader(diary.noting("become 1"))
		c.OnLoseLeadership(diary.noting("lose 1"))
		c.OnBecomeLeader(diary.noting("become 2"))
		c.OnLoseLeadership(diary.noting("lose 2"))
		c.start(t)

		resign(t, c)
		resign(t, c)
		c.mustStop(t)

		round := []string{"become 1", "become 2", "lose 1", "lose 2"}
		diary.mustRead(t, slices.Concat(round, round, round)...)
	})
}

func TestF28LoseCallbackNeverRunsWithoutATerm(t *testing.T) {
	ends := map[string]func(*candidate){
		"Stop":          func(c *candidate) { _ = c.Stop() },
		"the ctx ends":  func(c *candidate) { c.cancel() },
		"a fatal error": func(c *candidate) { c.link.breaks(failing(errPassword), acquire); pass(retry); c.cancel() },
	}
	for name, end := range ends {
		inFakeTime(t, name, func(t *testing.T) {
			var diary diary
			c := newCandidate(t, memstore.New(), "a")
			c.rival(t, "leader").start(t).mustLead(t)
			c.OnBecomeLeader(diary.noting("become"))
			c.OnLoseLeadership(diary.noting("lose"))
			c.start(t)
			pass(time.Minute)

			end(c)
			c.mustReturn(t, nil)

			diary.mustRead(t)
		})
	}
}

func TestF25ABecomeCallbackThatBlocks(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		// given a become callback that does not return
		var diary diary
		unblock := make(chan struct{})
		c.OnBecomeLeader(func() { diary.note("become"); <-unblock })
		c.OnLoseLeadership(diary.noting("lose"))
		c.start(t)

		// then heartbeats go on
		term := c.Term()
		pass(time.Minute)
		c.mustLead(t)
		if renewed := len(c.events.of(leaderelection.Renewed)); c.Term() != term || renewed < int(time.Minute/heartbeat)-1 {
			t.Errorf("term %d, was %d; %d renewals", c.Term(), term, renewed)
		}

		// when the term ends, then lose runs after the margin all the same
		c.depose(t)
		c.passToRenewal()
		ended := c.events.last(leaderelection.TermEnded).Time
		time.Sleep(time.Until(ended.Add(margin)) - 1)
		diary.mustRead(t, "become")
		pass(1)
		diary.mustRead(t, "become", "lose")

		// and no new term is sought before it returns, which is said
		bids := len(c.link.sent(acquire))
		pass(time.Minute)
		c.mustNotLead(t)
		mustCount(t, 0, "more bids", c.link.sent(acquire)[bids:])
		if draining := c.events.last(leaderelection.Draining); draining.Elapsed < time.Minute-ttl {
			t.Errorf("the last Draining event says that it has lasted %v", draining.Elapsed)
		}

		// and once it has returned, there is
		close(unblock)
		pass(retry)
		c.mustLead(t)
		diary.mustRead(t, "become", "lose", "become")
	})
}

func TestACallbackRegisteredWhileLeadingIsCalledPromptlyAndOnce(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		var diary diary
		pass(time.Minute)

		c.OnBecomeLeader(func() {
			diary.note("outer")
			c.OnBecomeLeader(diary.noting("inner"))
		})
		c.OnLoseLeadership(diary.noting("lose"))
		synctest.Wait()
		diary.mustRead(t, "outer", "inner")

		resign(t, c)
		diary.mustRead(t, "outer", "inner", "lose", "outer", "inner", "inner")
	})
}

func TestF28ABecomeCallbackThatHasNotBegunWhenTheTermEndsIsSkipped(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		// given two become callbacks, the first of which takes a while
		var diary diary
		c.OnBecomeLeader(func() { time.Sleep(margin / 2); diary.note("become 1") })
		c.OnBecomeLeader(diary.noting("become 2"))
		c.OnLoseLeadership(diary.noting("lose"))
		c.start(t)

		// when the term ends meanwhile
		c.mustStop(t)

		// then the second does not run in a term that is over
		diary.mustRead(t, "become 1", "lose")
	})
}

func TestF28BecomeAndLoseAlternateHoweverShortATermIs(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		var diary diary
		c.OnBecomeLeader(diary.noting("become"))
		c.OnLoseLeadership(diary.noting("lose"))

		// when the ctx ends at the moment of the grant, or right after it, again and again
		for i := range 100 {
			c.link.next(acquire, slow(0, time.Second))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second+time.Duration(i%2))
			must.Succeed(t, c.Start(ctx))
			cancel()
		}

		// then each term that began has ended
		terms := len(diary.read()) / 2
		if terms == 0 {
			t.Error("no term began, which shows nothing")
		}
		diary.mustRead(t, slices.Repeat([]string{"become", "lose"}, terms)...)
	})
}

func TestBecomeCallbacksRunOneAfterAnotherUntilOnePanics(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		var d diary
		c.OnBecomeLeader(d.noting("first"))
		c.start(t)
		c.OnBecomeLeader(func() { time.Sleep(time.Second); d.note("second"); explode() })
		synctest.Wait()
		c.OnBecomeLeader(d.noting("third"))
		<-c.done
		d.mustRead(t, "first", "second")
	})
}
