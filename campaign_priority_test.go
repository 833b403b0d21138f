package leaderelection_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

func TestTheHighestPriorityWinsAVacancy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newCandidate(t, memstore.New(), "a", leaderelection.WithPriority(-1)).start(t).mustLead(t)
		for _, id := range []string{"b", "c", "d"} {
			a.rival(t, id).start(t)
		}
		preferred := a.rival(t, "preferred", leaderelection.WithPriority(7)).start(t)
		pass(time.Minute)
		a.mustLead(t) // without being asked, it leads on

		a.mustResign(t)
		synctest.Wait()
		preferred.mustLead(t)
	})
}

// P4: who is preferred and hangs costs a second.
func TestHungPreferredCandidateDoesNotBlockOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, a, b := leaderAndFollower(t)
		preferred := newCandidate(t, store, "preferred", leaderelection.WithPriority(7)).start(t)
		pass(retry)
		preferred.crash()
		a.mustResign(t)
		pass(time.Second + 10*time.Millisecond)
		b.mustLead(t)
	})
}

func TestPreemption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newCandidate(t, memstore.New(), "a", leaderelection.WithPriority(3)).lead(t, stubborn(t, 5*time.Second)).mustLead(t)
		equal := a.rival(t, "equal", leaderelection.WithPriority(3), leaderelection.WithPreemption()).start(t)
		pass(time.Minute)
		a.mustLead(t)

		higher := a.rival(t, "higher", leaderelection.WithPriority(4), leaderelection.WithPreemption()).start(t)
		pass(4 * time.Second)
		higher.mustNotLead(t) // the work of a is still ending
		pass(2 * time.Second)
		higher.mustLead(t)
		ended := a.events.last(leaderelection.TermEnded)
		if asked, ok := errors.AsType[*leaderelection.TermError](ended.Err); !ok || asked.By != "higher" {
			t.Errorf("the term of a ended: %v", ended.Err)
		}
		pass(10 * time.Minute)
		higher.mustLead(t)
		equal.mustNotLead(t)
	})
}

// A candidate that preempts, and is too slow to succeed whom it has deposed, does so
// less and less often.
func TestFailedPreemptionBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, a, b := leaderAndFollower(t)
		slow := newCandidate(t, store, "slow", leaderelection.WithPriority(1), leaderelection.WithPreemption())
		bids := 0
		slow.link.breaks(func(_ context.Context, execute func()) error {
			time.Sleep(1234567 * time.Nanosecond) // when nothing else happens: nobody may resign between the question and the bid
			if bids++; leaderIn(t, store) != "" {
				execute() // it is refused, and told when a lease stands, but never bids in time
				return nil
			}
			return errBroken
		}, acquire)
		slow.start(t)
		pass(time.Hour)
		slow.mustNotLead(t)
		asked := slices.Concat(a.events.of(leaderelection.TermEnded), b.events.of(leaderelection.TermEnded))
		if len(asked) < 2 || len(asked) > 20 {
			t.Errorf("it deposed %d leaders in an hour of %d bids, want a few", len(asked), bids)
		}
		slices.SortFunc(asked, func(a, b leaderelection.Event) int { return a.Time.Compare(b.Time) })
		for i, event := range asked[1:] {
			if pause := event.Time.Sub(asked[i].Time); pause < 2*leaderelection.DefaultConfig().LockTTL {
				t.Errorf("it deposed the next leader after %v, want two LockTTLs at least", pause)
			}
		}
	})
}

// Who has stepped down for somebody, or has resigned, doesn't take the lead back.
func TestCandidateThatGaveUpLeadershipDoesNotPreempt(t *testing.T) {
	preempting := []leaderelection.Option{leaderelection.WithPriority(5), leaderelection.WithPreemption()}
	inFakeTime(t, "asked", func(t *testing.T) {
		store := memstore.New()
		newCandidate(t, store, "a", preempting...).start(t).mustLead(t)
		b := newCandidate(t, store, "b").start(t)
		c := newCandidate(t, store, "c", preempting...).start(t) // nor do others from who was named
		stepDown(t, store, "b")
		pass(10 * time.Minute)
		b.mustLead(t)

		stepDown(t, store, "c") // which has not led yet
		stepDown(t, store, "")
		pass(10 * time.Minute)
		c.mustNotLead(t)
	})
	inFakeTime(t, "of itself", func(t *testing.T) {
		store := memstore.New()
		turns := 0
		newCandidate(t, store, "a", preempting...).lead(t, func(context.Context) error {
			turns++
			return nil // nothing to do, or not able to: somebody else is to have the next turn
		})
		b := newCandidate(t, store, "b").lead(t, untilCancelled)
		pass(retry + heartbeat/100)
		b.mustLead(t)
		pass(time.Minute)
		if turns != 1 {
			t.Errorf("it led %d times in a minute, want once", turns)
		}
	})
}

// Of a vacancy that is reserved, a bid that is refused wakes whoever is preferred, and not
// all the others to be refused too (F22).
func TestF22ReservationIsNoReasonToBid(t *testing.T) {
	asLeader(t, func(t *testing.T, a *candidate) {
		others := make([]*candidate, 100)
		for i := range others {
			others[i] = a.rival(t, fmt.Sprint("f", i)).start(t)
		}
		hung := a.rival(t, "hung", leaderelection.WithPriority(7)).start(t)
		pass(time.Minute)
		hung.crash()
		bids := func() (n int) {
			for _, other := range others {
				n += len(other.link.sent(acquire))
			}
			return n
		}
		before := bids()
		a.mustResign(t)
		pass(990 * time.Millisecond)
		if more := bids() - before; more > 2*len(others) {
			t.Errorf("%d bids of %d followers in the second of a reservation", more, len(others))
		}
	})
}

func TestAdminRequestsWorkWithoutNotifications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := register.New(struct{ register.Register }{memstore.NewRegister()})
		newCandidate(t, store, "a").start(t).mustLead(t)
		others := make([]*candidate, 0, 4)
		for _, id := range []string{"b", "c", "d", "e"} {
			others = append(others, newCandidate(t, store, id).start(t))
			pass(retry / 5)
		}
		preferred := newCandidate(t, store, "preferred", leaderelection.WithPriority(1), leaderelection.WithPreemption()).start(t)
		pass(heartbeat + retry + time.Second)
		preferred.mustLead(t)
		for i, id := range []string{"b", "c", "d", "e"} {
			stepDown(t, store, id)
			others[i].mustLead(t)
			pass(retry * 4 / 3)
		}
	})
}

// mending is a Watcher that can't wake anybody until it is mended.
type mending struct {
	*memstore.Register
	mended atomic.Bool
}

func (m *mending) IsDeaf(string, string) bool { return !m.mended.Load() }

func TestRestoredNotificationsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := &mending{Register: memstore.NewRegister()}
		newCandidate(t, register.New(database), "a").start(t).mustLead(t)
		var log bytes.Buffer
		b := newCandidate(t, register.New(database), "b", leaderelection.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))).start(t)
		pass(time.Minute)
		database.mended.Store(true)
		pass(time.Minute)
		if err := b.Stop(); err != nil || strings.Count(log.String(), "notifications are working again") != 1 {
			t.Errorf("%v, and the log is\n%s", err, &log)
		}
	})
}

func TestCrashLoopingCandidateBacksOffFromPreempting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		healthy := newCandidate(t, memstore.New(), "healthy").start(t).mustLead(t)
		starts := 0
		restart := func(priority int) *candidate {
			starts++
			return healthy.rival(t, fmt.Sprint("preferred-", starts), leaderelection.WithPriority(priority), leaderelection.WithPreemption()).start(t)
		}
		// expectWait has one of that priority lead so long after the last one began to, and end then.
		last := time.Now()
		expectWait := func(priority int, want, leads time.Duration) {
			t.Helper()
			c := restart(priority)
			for !c.IsLeader() && time.Since(last) < time.Hour {
				pass(time.Second)
			}
			if waited := time.Since(last); waited < want-time.Second || waited > want+ttl {
				t.Fatalf("start %d leads after %v, want %v", starts, waited, want)
			}
			last = time.Now()
			pass(leads)
			c.mustStop(t)
			pass(retry + time.Second)
			healthy.mustLead(t)
		}
		for _, minutes := range []time.Duration{0, 1, 2, 4, 8, 16, 32, 32} {
			expectWait(10, minutes*time.Minute, 2*heartbeat)
		}
		expectWait(9, 32*time.Minute, 0)
		expectWait(10, 0, time.Minute+heartbeat) // it is higher than the last, and mended
		expectWait(10, time.Minute+heartbeat, 0) // which is at once
		expectWait(10, time.Minute, 0)
	})
}
