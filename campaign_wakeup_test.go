package leaderelection_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// Hints are for speed. Without any, and with bad ones, the timers do the work.

// silent is a watch that never says anything.
func silent(context.Context, string, string) <-chan contract.Hint { return nil }

// flood is a watch that repeats a hint as fast as anybody listens.
func flood(hint contract.Hint) watch {
	return func(ctx context.Context, _, _ string) <-chan contract.Hint {
		hints := make(chan contract.Hint)
		go func() {
			for {
				select {
				case hints <- hint:
				case <-ctx.Done():
					return
				}
			}
		}()
		return hints
	}
}

// turns is a watch that is established again and again, each time after a little longer than a small crowd's turn.
func turns(ctx context.Context, _, _ string) <-chan contract.Hint {
	hints := make(chan contract.Hint)
	go func() {
		for {
			select {
			case <-time.After(3 * time.Millisecond):
			case <-ctx.Done():
				return
			}
			select {
			case hints <- contract.HintMissed:
			default:
			}
		}
	}()
	return hints
}

// ended is a watch whose channel was closed.
func ended(context.Context, string, string) <-chan contract.Hint {
	hints := make(chan contract.Hint)
	close(hints)
	return hints
}

func TestF21FollowerPollsEveryRetryIntervalWithoutNotifications(t *testing.T) {
	asLeader(t, func(t *testing.T, a *candidate) {
		b := a.rival(t, "b")
		b.link.hints = silent
		b.start(t)
		pass(time.Minute)

		a.mustStop(t)
		pass(retry)

		b.mustLead(t)
	})
}

func TestF21BadNotificationsCauseNoHotLoop(t *testing.T) {
	watches := map[string]watch{
		"a flood":          flood(contract.HintVacant),
		"a flood of turns": turns,
		"a closed channel": ended,
	}
	for name, watch := range watches {
		for _, state := range []string{"while somebody leads", "while the store is down"} {
			inFakeTime(t, name+" "+state, func(t *testing.T) {
				// given a follower with such a watch
				c := newCandidate(t, memstore.New(), "a")
				c.link.hints, c.link.crowd = watch, 6
				if state == "while somebody leads" {
					c.rival(t, "b").start(t).mustLead(t)
				} else {
					c.link.breaks(failing(errBroken), everything...)
				}

				// when it follows for a minute
				c.start(t)
				pass(time.Minute)

				// then it has asked as often as the timers alone would have made it, and not many times more
				attempts, timers := len(c.link.sent(acquire)), int(time.Minute/retry)
				if attempts < timers/2 || attempts > 16*timers {
					t.Errorf("%d attempts in a minute, want between %d and %d", attempts, timers/2, 16*timers)
				}
			})
		}
	}
}

func TestF21NotificationFloodCausesNoHotLoopInAwaitLeader(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		c.link.hints = flood(contract.HintVacant)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		_, err := c.AwaitLeader(ctx)
		must.Be(t, err, context.DeadlineExceeded)

		if asked, most := len(c.link.sent(read)), 16*int(time.Minute/retry); asked > most {
			t.Errorf("it asked %d times in a minute, want %d at most", asked, most)
		}
	})
}

// Of many candidates, each has its turn.

// What wakes all of many candidates is followed in turn, what wakes a few at once (F22).
func TestF22NotificationsThatWakeManyFollowersAreStaggered(t *testing.T) {
	tests := []struct {
		hint   contract.Hint
		crowd  int
		atOnce bool
	}{
		{contract.HintVacant, 3, true},
		{contract.HintVacant, 1000, true},
		{contract.HintMissed, 3, true},
		{contract.HintMissed, 400, false}, // whose turn is within 790 ms
	}
	for _, test := range tests {
		synctest.Test(t, func(t *testing.T) {
			// given a follower that is one of so many
			c := newCandidate(t, memstore.New(), "follower")
			c.rival(t, "leader").start(t).mustLead(t)
			hints := make(chan contract.Hint)
			c.link.hints = func(context.Context, string, string) <-chan contract.Hint { return hints }
			c.link.crowd = test.crowd
			c.start(t)
			pass(500 * time.Millisecond)

			// when it has a hint, then it asks at once or in turn
			before := len(c.link.sent(acquire))
			hints <- test.hint
			synctest.Wait()
			atOnce := len(c.link.sent(acquire)) - before
			pass(time.Second)
			inASecond := len(c.link.sent(acquire)) - before
			if atOnce > 0 != test.atOnce || inASecond == 0 {
				t.Errorf("hint %d, one of %d: %d attempts at once, %d within a second", test.hint, test.crowd, atOnce, inASecond)
			}
		})
	}
}

// Those who have failed together don't go on together: neither leaders with their
// renewals, nor the followers of a crowd with their bids (F22).
func TestF22OutageCausesNoThunderingHerd(t *testing.T) {
	tests := map[string]struct {
		what  operation
		usual time.Duration
	}{
		"leaders":   {renew, heartbeat},
		"followers": {acquire, retry},
	}
	for name, test := range tests {
		synctest.Test(t, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			if name == "followers" {
				c.rival(t, "leader").start(t).mustLead(t)
				c.link.crowd = 6
			}
			c.start(t)
			pass(time.Minute)
			early := 0
			const outages = 30
			for range outages {
				// given a store that fails once, and then answers
				c.link.next(test.what, failing(errBroken))
				sent := len(c.link.sent(test.what))
				pass(3 * heartbeat)

				// then the pause after its first answer is any part of the usual one
				requests := c.link.sent(test.what)[sent:]
				if pause := requests[2].sent.Sub(requests[1].sent); pause < test.usual*3/4 {
					early++
				}
			}
			if early < outages/3 {
				t.Errorf("%s: after %d of %d outages, the next was asked early", name, early, outages)
			}
		})
	}
}
