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

const none = contract.Hint(-1)

// pendingHint returns the pending hint, or none.
func pendingHint(hints <-chan contract.Hint) contract.Hint {
	select {
	case hint := <-hints:
		return hint
	default:
		return none
	}
}

func TestEachListenerGetsItsOwnHints(t *testing.T) {
	database := memstore.NewRegister()
	a, b := join(t, database, "A"), join(t, database, "B")
	leader, follower, watcher := a.store.Watch(t.Context(), "", "A"), b.store.Watch(t.Context(), "", "B"), b.store.Watch(t.Context(), "", "")
	expect := func(after string, toLeader, toFollower, toWatcher contract.Hint) {
		t.Helper()
		for _, got := range []struct {
			who        string
			hint, want contract.Hint
		}{{"the leader", pendingHint(leader), toLeader}, {"a follower", pendingHint(follower), toFollower}, {"a watcher", pendingHint(watcher), toWatcher}} {
			if got.hint != got.want {
				t.Errorf("%s: %s got hint %d, want %d", after, got.who, got.hint, got.want)
			}
		}
	}
	const missed, elected, vacant, order = contract.HintMissed, contract.HintElected, contract.HintVacant, contract.HintOrder
	expect("at the beginning", missed, missed, missed)
	a.acquire()
	expect("after a grant", none, none, elected)
	a.renew()
	b.acquire()
	expect("after a renewal and a refused bid", none, none, none)
	b.administer(contract.Order{By: "operator"})
	expect("after a step-down request", order, none, elected)
	a.release()
	expect("after a release", vacant, vacant, vacant)
	a.release()
	expect("after a repeated release", none, none, none)
	b.administer(contract.Order{Kind: contract.OrderPause, KeepLeader: true})
	expect("after a pause", none, none, elected)
}

// Pending hints are merged. Losing a HintVacant would cost a RetryInterval without a leader.
func TestVacancyIsNeverLostToOtherHints(t *testing.T) {
	a := join(t, memstore.NewRegister(), "A")
	hints := a.store.Watch(t.Context(), "", "")
	a.acquire()
	a.release()
	a.acquire()
	if first, second := pendingHint(hints), pendingHint(hints); first != contract.HintVacant || second != none {
		t.Errorf("after a release and a grant, got hints %d and %d, want HintVacant and none", first, second)
	}
}

// The lease would not be reserved for such a candidate after the leader stepped down.
func TestCandidateDoesNotPreemptBeforeItWatches(t *testing.T) {
	database := memstore.NewRegister()
	a, deaf := join(t, database, "A"), join(t, database, "deaf")
	deaf.bid.Priority, deaf.bid.Preempts = 1, true
	a.expect("first", contract.Granted)
	if state := deaf.acquire(); state.Asked != nil {
		t.Errorf("got step-down request %+v, want none", state.Asked)
	}
	deaf.store.Watch(t.Context(), "", "deaf")
	if state := deaf.acquire(); state.Asked == nil {
		t.Error("a watching candidate did not preempt the leader")
	}
}

// streaming is a Streamer that fails for as long as refusal is set.
type streaming struct {
	register.Register
	refusal atomic.Pointer[error]
}

func (*streaming) Hears(context.Context, string, string) (bool, error) { return false, io.EOF }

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
		hints := a.store.Watch(t.Context(), "", "A")
		for _, want := range []bool{false, false, true, true} {
			time.Sleep(2 * time.Second)
			if state := a.acquire(); strings.HasSuffix(state.Warning, "no permission") != want || state.Deaf != want {
				t.Errorf("got warning %q and Deaf = %v, want both present = %v", state.Warning, state.Deaf, want)
			}
			if want {
				database.refusal.Store(new(errors.New("the same in other words")))
			}
		}
		database.refusal.Store(nil)
		time.Sleep(2 * time.Second)
		if hint, warning := pendingHint(hints), a.acquire().Warning; hint != contract.HintMissed || warning != "" {
			t.Errorf("after the stream recovered, got hint %d and warning %q, want HintMissed and no warning", hint, warning)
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
		a.administer(contract.Order{Kind: contract.OrderPause})
		b.expect("during the pause, when it records its priority", contract.Paused)
		a.administer(contract.Order{Kind: contract.OrderResume})
		a.expect("while B is watching", contract.Reserved)
		stop()
		synctest.Wait()
		if got := a.administer(contract.Order{To: "B"}); got != contract.Reserved {
			t.Errorf("step-down without a leader: got %v, want reserved", got)
		}
		join(t, &streaming{Register: database}, "C").expect("when it is unknown whether B is watching", contract.Reserved)
		a.expect("when B has stopped watching", contract.Granted)
		if got := a.administer(contract.Order{To: "A"}); got != contract.Held {
			t.Errorf("step-down in favor of the leader, which is not watching: got %v, want held", got)
		}
	})
}

// If the server has no clock, followers count the lease from when they learn of its renewal.
func TestOnlyFollowersAreNotifiedOfARenewal(t *testing.T) {
	renewal := register.Change{Record: led.Record, Leads: true}
	if !renewal.Dates("B") || renewal.Dates("A") || renewal.Dates("") || (register.Change{}).Dates("B") {
		t.Error("Dates of a renewal: want true only for followers")
	}
}
