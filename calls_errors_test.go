package leaderelection_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// Errors of the store: an outcome is unknown, or retrying cannot help.

var (
	errLoading  = errors.New("LOADING Redis is loading the dataset in memory")
	errPassword = &leaderelection.ConfigurationError{Problem: "the password is refused", Remedy: "set the right one"}
)

func TestF17TransientErrorIsHarmless(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		// given a leader
		term := c.Term()

		// when the store fails for nearly as long as a lease lasts
		c.link.breaks(failing(errLoading), everything...)
		pass(belief - time.Second)
		c.mustLead(t)
		c.link.heal()
		pass(time.Minute)

		// then it leads on in the same term
		c.mustLead(t)
		if c.Term() != term {
			t.Errorf("the term changed from %d to %d", term, c.Term())
		}
		if failed := c.events.of(leaderelection.RenewalFailed); len(failed) < 2 || !errors.Is(failed[0].Err, errLoading) {
			t.Errorf("failed renewals were reported as %v", failed)
		}
	})
}

// It can't be opened again, so nobody would ever lead here.
func TestStartEndsOnceTheProgramHasClosedTheClient(t *testing.T) {
	for _, closed := range []error{errors.New("redis: client is closed"), errors.New("sql: database is closed"), errkind.ErrClientClosed} {
		synctest.Test(t, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a").start(t).mustLead(t)
			c.link.breaks(failing(closed), everything...)
			c.mustReturn(t, closed)
		})
	}
}

func TestF17StoreThatIsDownAtStartIsRetried(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		// given a store that is down
		c.link.breaks(failing(errBroken), everything...)
		c.start(t)

		// when it comes up after a while
		pass(10 * time.Minute)
		attempts := len(c.link.sent(acquire))
		c.link.heal()
		pass(retry)

		// then the candidate is there, after no more attempts than a RetryInterval allows for
		c.mustLead(t)
		if most := int(10*time.Minute/(retry*3/4)) + 8; attempts > most {
			t.Errorf("%d attempts within ten minutes, want %d at most", attempts, most)
		}
		// and has said so once, not once per attempt
		mustCount(t, 1, "warnings", c.logs.at(slog.LevelWarn))
		if infos := c.logs.at(slog.LevelInfo); !slices.Contains(infos, "store is available again") {
			t.Errorf("it did not say that the store answers again: %q", infos)
		}
	})
}

func TestF18StartReturnsPermanentErrors(t *testing.T) {
	for name, before := range map[string][]fault{
		"as the first answer":                  nil,
		"after the store could not be reached": {failing(errBroken), blackHole},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			c.link.next(acquire, before...)
			c.link.breaks(failing(errPassword), everything...)

			c.start(t)

			c.mustReturn(t, errPassword)
			if said := c.logs.at(slog.LevelError); !slices.Equal(said, []string{"left the election"}) { // for whoever has called go Start(ctx)
				t.Errorf("the log says %q", said)
			}
		})
	}
}

func TestF18PermanentErrorIsRetriedAfterAnEarlierSuccess(t *testing.T) {
	for _, who := range []string{"a leader", "a follower", "one that takes part again"} { // as leader serve --attended does
		inFakeTime(t, who, func(t *testing.T) {
			// given a candidate that the store has answered
			store := memstore.New()
			if who == "a follower" {
				defer newCandidate(t, store, "other").start(t).mustLead(t).crash()
			}
			c := newCandidate(t, store, "a").start(t)
			if who == "one that takes part again" {
				c.cancel()
				c.mustReturn(t, nil)
			}

			// when its password is changed, and changed back some minutes later
			c.link.breaks(failing(errPassword), everything...)
			if c.returned() {
				c.start(t)
			}
			pass(10 * time.Minute)
			warnings := c.logs.at(slog.LevelWarn)
			c.link.heal()
			pass(ttl)

			// then it is still a candidate, and has complained
			if c.returned() || len(warnings) == 0 {
				t.Errorf("Start returned: %t, %v; it warned of %q", c.returned(), c.err, warnings)
			}
			if who != "a follower" {
				c.mustLead(t)
			}
		})
	}
}

func TestF18ConfigurationErrorIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a follower whose password was changed while it took part
		store := memstore.New()
		defer newCandidate(t, store, "other").start(t).mustLead(t).crash()
		c := newCandidate(t, store, "a").start(t)
		// when calls are refused, and fail otherwise in between,
		outage := func(first, second error) (warnings int) {
			before := len(c.logs.at(slog.LevelWarn))
			for range 10 {
				c.link.breaks(failing(first), everything...)
				pass(20 * time.Second)
				c.link.breaks(failing(second), everything...)
				pass(20 * time.Second)
			}
			c.link.heal()
			pass(ttl)
			return len(c.logs.at(slog.LevelWarn)) - before
		}

		// then each cause is logged once in every outage
		for range 2 {
			if n := outage(errPassword, errBroken); n != 2 {
				t.Errorf("it warned %d times in an outage that began by a refusal, want of both", n)
			}
		}
		if n := outage(errBroken, errPassword); n != 2 {
			t.Errorf("it warned %d times in an outage that became a refusal, want of both", n)
		}
	})
}

// Nobody should look for a fault in the store then.
func TestTimeoutCausedByTheProgramIsNotBlamedOnTheStore(t *testing.T) {
	for cause, pool := range map[string]int{"all 5 connections": 5, "for example by a locked table": 5, "this process did not run": 0} {
		inFakeTime(t, cause, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			c.link.pool = pool
			c.start(t).mustLead(t)
			c.link.breaks(blackHole, renew)
			c.passToRenewal()
			c.clocks.Jump(ttl/4, ttl/4)
			pass(heartbeat)
			failed := c.events.of(leaderelection.RenewalFailed)
			if len(failed) == 0 || !strings.Contains(failed[0].Err.Error(), cause) {
				t.Errorf("got failed renewals %+v, want the first error to contain %q", failed, cause)
			}
			c.link.heal()
			pass(ttl)
		})
	}
}

func TestAConfigurationErrorNamesWhatToChange(t *testing.T) {
	err := &leaderelection.ConfigurationError{Problem: "EVALSHA is not permitted", Remedy: "grant +evalsha", Err: errBroken}

	const want = "leaderelection: EVALSHA is not permitted: grant +evalsha (connection reset by peer)"
	if err.Error() != want {
		t.Errorf("it reads %q, want %q", err.Error(), want)
	}
	must.Be(t, err, errBroken)
}
