package leaderelection_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestForgetWaitsForAPossibleLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		forget := func(when string, jobToo, want bool, refusal string) {
			t.Helper()
			was, err := operator(store).Forget(t.Context(), jobToo)
			if was != want || (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
				t.Errorf("%s: Forget = %t, %v; want %t and error text %q", when, was, err, want, refusal)
			}
		}
		forget("no election", false, false, "")

		a := newCandidate(t, store, "a").start(t).mustLead(t)
		forget("a is the leader", true, false, "in use by a, the current leader (last heartbeat 0s ago): stop all")

		a.crash()
		advance(ttl * 2 / 3)
		died := time.Now()
		forget("a has died", false, true, "")
		if waited := time.Since(died); waited < ttl/10 || waited > ttl/2 {
			t.Errorf("Forget waited %v, want about the rest of the lease", waited)
		}

		mustRun(t, newCandidate(t, store, "b"))
		_, err := operator(store).Pause(t.Context(), time.Hour, false)
		must.Succeed(t, err)
		forget("paused", true, false, "paused by alice: resume it")
		_, err = operator(store).Resume(t.Context())
		must.Succeed(t, err)
		_, err = operator(store).Forget(t.Context(), false)
		must.Be(t, err, leaderelection.ErrJobNoted)
		forget("including the job", true, true, "")
	})
}

func TestCanceledForgetReportsTheRestOfTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		_, err := store.Acquire(t.Context(), contract.Bid{
			Candidate: contract.Candidate{Key: leaderelection.DefaultRedisKeyName, ID: "dead", TTL: 200 * time.Second},
			Claim:     "dead",
		})
		must.Succeed(t, err)
		advance(110 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()

		_, err = operator(store).Forget(ctx, false)

		if err == nil || !strings.HasSuffix(err.Error(), "for another 1m0s") {
			t.Errorf("got %v, want the minute that is left of the lease", err)
		}
	})
}
