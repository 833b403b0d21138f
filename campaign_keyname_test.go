package leaderelection_test

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
)

// under makes a candidate for the election of that name.
func under(t *testing.T, store *memstore.Store, name, id string) *candidate {
	t.Helper()
	config := leaderelection.NewConfig(name)
	config.InstanceID = id
	return newCandidateWith(t, store, *config)
}

// ledBefore is a store in which somebody has led under an odd name, by a release that took any. That
// lease stands for another TTL.
func ledBefore(t *testing.T) *memstore.Store {
	t.Helper()
	store := memstore.New()
	bid := contract.Bid{Candidate: contract.Candidate{Key: "reports\n", ID: "old", TTL: ttl}, Claim: "old"}
	if state, err := store.Acquire(t.Context(), bid); err != nil || state.Verdict != contract.Granted {
		t.Fatalf("Acquire = %v, %v, want granted", state.Verdict, err)
	}
	return store
}

// mustBeRefused fails the test unless Start has said what is wrong, and all of that.
func (c *candidate) mustBeRefused(t *testing.T, says ...string) {
	t.Helper()
	if !c.returned() {
		t.Fatal("it takes part")
	}
	if _, ok := errors.AsType[*leaderelection.ConfigurationError](c.err); !ok {
		t.Errorf("it returned %v, want a *ConfigurationError", c.err)
	}
	for _, text := range append(says, "RedisKeyName ends in a line break", `a different election than "reports"`, "stop all instances") {
		mustSay(t, c.err, text)
	}
}

func TestNoElectionBeginsUnderAnOddName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		under(t, memstore.New(), "reports\n", "a").start(t).mustBeRefused(t)

		// Where one has begun before, nobody begins to lead beside the plain name.
		store := ledBefore(t)
		under(t, store, "reports", "plain").start(t).mustLead(t)
		under(t, store, "reports\n", "odd").start(t).mustBeRefused(t, "where plain is the leader")
	})
}

func TestAFollowerUnderAnOddNameDoesNotSucceedBesideThePlainName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a follower of an earlier release's leader
		store := ledBefore(t)
		odd := under(t, store, "reports\n", "odd").start(t)

		// when the plain name comes into use, and then that leader dies
		plain := under(t, store, "reports", "plain").start(t).mustLead(t)
		pass(2 * ttl)

		// then the follower waits until the plain name is free
		mustCount(t, 0, "elections", odd.events.of(leaderelection.Elected))
		plain.cancel()
		pass(2 * retry)
		odd.mustLead(t)
	})
}

func TestALeaderUnderAnOddNameIsWarnedAndGivesWayToThePlainName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := ledBefore(t)
		odd := under(t, store, "reports\n", "odd").start(t)
		pass(2 * ttl)
		odd.mustLead(t)
		mustCount(t, 1, "warnings", odd.logs.at(slog.LevelWarn))
		mustCount(t, 1, "warnings of the name", odd.logs.saying(slog.LevelWarn, "stop all instances"))

		plain := under(t, store, "reports", "plain").start(t)
		pass(heartbeat)

		plain.mustLead(t)
		odd.mustNotLead(t)
		pass(time.Minute)
		odd.mustNotLead(t)
	})
}

func TestAPlainNameCostsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := under(t, memstore.New(), "nightly reports", "a").start(t).mustLead(t)
		pass(time.Minute)
		mustCount(t, 0, "questions", a.link.sent(read))
	})
}

// A run that is stopped would begin again.
func TestAJobUnderAnOddNameGoesOnBesideThePlainName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := ledBefore(t)
		odd := under(t, store, "reports\n", "odd").once(t, untilCancelled)
		pass(2 * ttl)
		under(t, store, "reports", "plain").start(t)
		pass(ttl)
		odd.mustLead(t)
	})
}
