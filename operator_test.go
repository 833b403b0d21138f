package leaderelection_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

func TestPauseBlocksElectionsUntilResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newCandidate(t, memstore.New(), "a").lead(t, untilCancelled).mustLead(t)
		b := a.rival(t, "b").start(t)
		term := a.Term()

		leads, err := operator(a.link.store).Pause(t.Context(), leaderelection.UntilResume, false)
		if err != nil || leads == nil || leads.InstanceID != "a" {
			t.Fatalf("Pause = %+v, %v, want leader a", leads, err)
		}
		for range 24 {
			pass(time.Minute)
			a.mustNotLead(t)
			b.mustNotLead(t)
		}
		mustCount(t, 1, "warnings of the pause", b.logs.saying(slog.LevelWarn, "paused"))

		if ended, err := operator(a.link.store).Resume(t.Context()); err != nil || !ended {
			t.Errorf("Resume = %t, %v, want true, nil", ended, err)
		}
		synctest.Wait()
		if a.Term()+b.Term() <= term {
			t.Error("nobody leads after the pause")
		}
		if ended, err := operator(a.link.store).Resume(t.Context()); err != nil || ended {
			t.Errorf("a second Resume = %t, %v", ended, err)
		}
	})
}

func TestPauseThatKeepsTheLeaderElectsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, a, b := leaderAndFollower(t)
		_, err := operator(store).Pause(t.Context(), time.Hour, true)
		must.Succeed(t, err)
		pass(30 * time.Minute)
		a.mustLead(t)
		_, err = operator(store).StepDown(t.Context(), "")
		mustSay(t, err, "paused by alice")
		a.crash()
		pass(29 * time.Minute)
		a.mustNotLead(t)
		b.mustNotLead(t)
		pass(time.Minute + retry)
		b.mustLead(t)
	})
}

// It would look like a line of the log that somebody else has written.
func TestNewlineInANameDoesNotSplitAnError(t *testing.T) {
	asLeader(t, func(t *testing.T, a *candidate) {
		alice := operator(a.link.store)
		alice.Name = "alice\nerror: the disk is full"
		_, err := alice.Pause(t.Context(), time.Hour, true)
		must.Succeed(t, err)
		_, err = operator(a.link.store).StepDown(t.Context(), "")
		if err == nil || !strings.Contains(err.Error(), "disk") || strings.Contains(err.Error(), "\n") {
			t.Errorf("got error %q, want a single line that mentions the disk", err)
		}
	})
}

func TestIncompleteAdminRequestsFail(t *testing.T) {
	store := memstore.New()
	for _, lasts := range []time.Duration{-1, 0} { // a time that was never set is no reason to stop everything
		if _, err := operator(store).Pause(t.Context(), lasts, false); err == nil {
			t.Errorf("a pause of %v was taken", lasts)
		}
	}
	for _, o := range []leaderelection.Operator{{Key: "jobs", Name: "alice"}, {Store: store, Name: "alice"}, {Store: store, Key: "jobs"}} {
		_, stepDown := o.StepDown(t.Context(), "")
		_, pause := o.Pause(t.Context(), time.Hour, false)
		if _, resume := o.Resume(t.Context()); stepDown == nil || pause == nil || resume == nil || !strings.Contains(pause.Error(), "set it to") {
			t.Errorf("%+v: StepDown, Pause and Resume returned %v, %v and %v, want errors about the missing field", o, stepDown, pause, resume)
		}
	}
}

func TestForgetWaitsForAPossibleLeader(t *testing.T) {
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
		forget("a leads", true, false, "in use by a, the current leader (last heartbeat 0s ago): stop all")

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
