package leaderelection_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

func TestForgetWaitsForWhoMayStillLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		forget := func(when string, jobToo, want bool, refusal string) {
			t.Helper()
			was, err := operator(store).Forget(t.Context(), jobToo)
			if was != want || (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
				t.Errorf("%s: %t, %v, want %t, %q", when, was, err, want, refusal)
			}
		}
		forget("there is none", false, false, "")

		a := newCandidate(t, store, "a").start(t).mustLead(t)
		forget("a leads", true, false, "in use by a, which leads (heartbeat 0s ago): stop all")

		a.crash()
		pass(ttl * 2 / 3)
		died := time.Now()
		forget("a has died", false, true, "")
		if waited := time.Since(died); waited < ttl/10 || waited > ttl/2 {
			t.Errorf("that took %v", waited)
		}

		mustRun(t, newCandidate(t, store, "b"))
		_, err := operator(store).Pause(t.Context(), time.Hour, false)
		must.Succeed(t, err)
		forget("it is paused", true, false, "paused by alice: resume it")
		_, err = operator(store).Resume(t.Context())
		must.Succeed(t, err)
		_, err = operator(store).Forget(t.Context(), false)
		must.Be(t, err, leaderelection.ErrJobNoted)
		forget("of a job too", true, true, "")
	})
}
