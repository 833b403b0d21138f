package register_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

const none = contract.Notification(-1)

// pendingNotification returns the pending notification, or none.
func pendingNotification(notifications <-chan contract.Notification) contract.Notification {
	select {
	case notification := <-notifications:
		return notification
	default:
		return none
	}
}

func TestEachListenerGetsItsOwnNotifications(t *testing.T) {
	database := memstore.NewRegister()
	a, b := join(t, database, "A"), join(t, database, "B")
	leader, follower, watcher := a.store.Watch(t.Context(), "", "A"), b.store.Watch(t.Context(), "", "B"), b.store.Watch(t.Context(), "", "")
	expect := func(after string, toLeader, toFollower, toWatcher contract.Notification) {
		t.Helper()
		for _, got := range []struct {
			who                string
			notification, want contract.Notification
		}{{"the leader", pendingNotification(leader), toLeader}, {"a follower", pendingNotification(follower), toFollower}, {"a watcher", pendingNotification(watcher), toWatcher}} {
			if got.notification != got.want {
				t.Errorf("%s: %s got notification %d, want %d", after, got.who, got.notification, got.want)
			}
		}
	}
	const missed, elected, vacant, request = contract.NotificationMissed, contract.NotificationElected, contract.NotificationVacant, contract.NotificationRequest
	expect("at the beginning", missed, missed, missed)
	a.acquire()
	expect("after a grant", none, none, elected)
	a.renew()
	b.acquire()
	expect("after a renewal and a refused bid", none, none, none)
	b.administer(contract.AdminRequest{By: "operator"})
	expect("after a step-down request", request, none, elected)
	a.release()
	expect("after a release", vacant, vacant, vacant)
	a.release()
	expect("after a repeated release", none, none, none)
	b.administer(contract.AdminRequest{Kind: contract.RequestPause, KeepLeader: true})
	expect("after a pause", none, none, elected)
}

// Pending notifications are merged. Losing a NotificationVacant would cost a RetryInterval without
// a leader.
func TestVacancyIsNeverLostToOtherNotifications(t *testing.T) {
	a := join(t, memstore.NewRegister(), "A")
	notifications := a.store.Watch(t.Context(), "", "")
	a.acquire()
	a.release()
	a.acquire()
	if first, second := pendingNotification(notifications), pendingNotification(notifications); first != contract.NotificationVacant || second != none {
		t.Errorf("after a release and a grant, got notifications %d and %d, want NotificationVacant and none", first, second)
	}
}

// The lease would not be reserved for such a candidate after the leader stepped down.
func TestCandidateDoesNotPreemptBeforeItWatches(t *testing.T) {
	database := memstore.NewRegister()
	a, polling := join(t, database, "A"), join(t, database, "polling")
	polling.bid.Priority, polling.bid.Preempts = 1, true
	a.expect("first", contract.Granted)
	if state := polling.acquire(); state.StepDown != nil {
		t.Errorf("got step-down request %+v, want none", state.StepDown)
	}
	polling.store.Watch(t.Context(), "", "polling")
	if state := polling.acquire(); state.StepDown == nil {
		t.Error("a watching candidate did not preempt the leader")
	}
}

// streaming is a Streamer that fails for as long as refusal is set.
type streaming struct {
	register.Register
	refusal atomic.Pointer[error]
}

func (*streaming) IsSubscribed(context.Context, string, string) (bool, error) { return false, io.EOF }

func (s *streaming) Stream(ctx context.Context, _, _ string, begun func(), _ func(register.Entry)) error {
	if err := s.refusal.Load(); err != nil {
		return *err
	}
	begun()
	<-ctx.Done()
	return ctx.Err()
}

func TestF21FailingStreamWarnsAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := &streaming{Register: memstore.NewRegister()}
		database.refusal.Store(new(errors.New("no permission")))
		a := join(t, database, "A")
		notifications := a.store.Watch(t.Context(), "", "A")
		for _, want := range []bool{false, false, true, true} {
			time.Sleep(2 * time.Second)
			if state := a.acquire(); strings.HasSuffix(state.Warning, "no permission") != want || state.Polling != want {
				t.Errorf("got warning %q and Polling = %v, want both present = %v", state.Warning, state.Polling, want)
			}
			if want {
				database.refusal.Store(new(errors.New("the same in other words")))
			}
		}
		database.refusal.Store(nil)
		time.Sleep(2 * time.Second)
		if notification, warning := pendingNotification(notifications), a.acquire().Warning; notification != contract.NotificationMissed || warning != "" {
			t.Errorf("after the stream recovered, got notification %d and warning %q, want NotificationMissed and no warning", notification, warning)
		}
	})
}

func TestNoReservationForACandidateThatStoppedWatching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := memstore.NewRegister()
		a, b := join(t, database, "A"), join(t, database, "B")
		watching, stop := context.WithCancel(t.Context())
		b.store.Watch(watching, "", "B")
		b.bid.Priority = 1
		a.administer(contract.AdminRequest{Kind: contract.RequestPause})
		b.expect("during the pause, when it records its priority", contract.Paused)
		a.administer(contract.AdminRequest{Kind: contract.RequestResume})
		a.expect("while B is watching", contract.Reserved)
		stop()
		synctest.Wait()
		if got := a.administer(contract.AdminRequest{To: "B"}); got != contract.Reserved {
			t.Errorf("step-down without a leader: got %v, want reserved", got)
		}
		join(t, &streaming{Register: database}, "C").expect("when it is unknown whether B is watching", contract.Reserved)
		a.expect("when B has stopped watching", contract.Granted)
		if got := a.administer(contract.AdminRequest{To: "A"}); got != contract.Held {
			t.Errorf("step-down in favor of the leader, which is not watching: got %v, want held", got)
		}
	})
}

// If the server has no clock, followers count the lease from when they learn of its renewal.
func TestOnlyFollowersAreNotifiedOfARenewal(t *testing.T) {
	renewal := register.Change{Record: led.Record, Leads: true}
	if !renewal.ResetsLeaseTimer("B") || renewal.ResetsLeaseTimer("A") || renewal.ResetsLeaseTimer("") || (register.Change{}).ResetsLeaseTimer("B") {
		t.Error("Dates of a renewal: want true only for followers")
	}
}
