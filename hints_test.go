package leaderelection_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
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

func TestF21WithoutHintsAFollowerAsksEveryRetryInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		a := newCandidate(t, store, "a").start(t).mustLead(t)
		b := newCandidate(t, store, "b")
		b.link.hints = silent
		b.start(t)
		pass(time.Minute)

		a.mustStop(t)
		pass(retry)

		b.mustLead(t)
	})
}

func TestF21BadHintsMakeNoHotLoop(t *testing.T) {
	watches := map[string]watch{
		"a flood":          flood(contract.HintVacant),
		"a flood of turns": turns,
		"a closed channel": ended,
	}
	for name, watch := range watches {
		for _, state := range []string{"while somebody leads", "while the store is down"} {
			inFakeTime(t, name+" "+state, func(t *testing.T) {
				// given a follower with such a watch
				store := memstore.New()
				c := newCandidate(t, store, "a")
				c.link.hints, c.link.crowd = watch, 6
				if state == "while somebody leads" {
					newCandidate(t, store, "b").start(t).mustLead(t)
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

func TestF21AFloodOfHintsDoesNotMakeAwaitLeaderAHotLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCandidate(t, memstore.New(), "a")
		c.link.hints = flood(contract.HintVacant)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		if _, err := c.AwaitLeader(ctx); err == nil {
			t.Error("it found a leader where there is none")
		}

		if asked, most := len(c.link.sent(read)), 16*int(time.Minute/retry); asked > most {
			t.Errorf("it asked %d times in a minute, want %d at most", asked, most)
		}
	})
}
