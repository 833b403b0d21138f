package register_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// unwatched is a Register that is not a Watcher.
type unwatched struct{ register.Register }

// refused is a Watcher that lacks the permission to watch.
type refused struct {
	register.Register
	register.Watcher
}

func (refused) IsPolling(string, string) bool { return true }

func TestReservationLastsUntilPollingCandidatesHaveBid(t *testing.T) {
	for _, c := range []struct{ retry, kept time.Duration }{{3 * time.Second, 4 * time.Second}, {time.Hour, ttl + time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			database := unwatched{memstore.NewRegister()}
			a, b := join(t, database, "A"), join(t, database, "B")
			b.bid.Retry = c.retry
			a.acquire()
			b.acquire()
			a.administer(contract.AdminRequest{To: "B"})
			a.release()
			if state := a.acquire(); state.Verdict != contract.Reserved || state.Remaining != c.kept {
				t.Errorf("Acquire = %v for %v, want reserved for %v", state.Verdict, state.Remaining, c.kept)
			}
			time.Sleep(c.kept - 1)
			a.expect("while B may still bid", contract.Reserved)
			time.Sleep(time.Nanosecond)
			a.expect("when B is dead", contract.Granted)
		})
	}
}

// A leader can be the first to learn that notifications fail, when its release sends one.
func TestPollingLeaderExtendsTheReservationForItsSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		polling   bool
		successor string
		extended  bool
	}{
		"polling":      {polling: true, successor: "B", extended: true},
		"notified":     {successor: "B"},
		"no successor": {polling: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			memory := memstore.NewRegister()
			memory.Watch(t.Context(), "", "B", func(register.Entry) {})
			a := join(t, memory, "A")
			if c.polling {
				a = join(t, refused{memory, memory}, "A")
			}
			a.bid.Retry = 3 * time.Second
			a.acquire()
			a.administer(contract.AdminRequest{To: c.successor})
			a.release()
			entry, err := memory.Load(t.Context(), "", register.Requester{})
			if err != nil || (entry.Polling != nil) != c.extended {
				t.Errorf("%s: got polling interval %v (error %v), want one = %t", name, entry.Polling, err, c.extended)
			}
			if c.extended {
				time.Sleep(a.bid.Retry)
				join(t, memory, "C").expect("before B has polled", contract.Reserved)
				join(t, memory, "B").expect("at its next poll", contract.Granted)
			}
		})
	}
}

func TestPollingCandidatesWriteOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := memstore.NewRegister()
		a, b, quick := join(t, database, "A"), join(t, unwatched{database}, "B"), join(t, unwatched{database}, "C")
		a.bid.TTL, quick.bid.Retry = time.Hour, time.Millisecond
		a.acquire()
		var version string
		writes := func(when string, p *process, want bool) {
			t.Helper()
			p.acquire()
			entry, err := database.Load(t.Context(), "", register.Requester{})
			if err != nil || (entry.Version != version) != want {
				t.Errorf("%s: the bid of %s wrote = %v (error %v), want %v", when, p.bid.ID, entry.Version != version, err, want)
			}
			version = entry.Version
		}
		writes("at first", b, true)
		time.Sleep(time.Minute)
		writes("after a minute", b, false)
		time.Sleep(time.Nanosecond)
		writes("while a slower poller is recorded", quick, false)
		writes("later", b, true)
		time.Sleep(2*time.Minute - 1)
		writes("while B's entry is valid", quick, false)
		time.Sleep(time.Nanosecond)
		writes("when B has gone", quick, true)

		time.Sleep(time.Hour)
		a.acquire()
		writes("in the next term", a, true)
		b.bid.Retry = 0
		writes("without a RetryInterval", b, false)
	})
}

// withMember has a member list that contains B until a given time.
type withMember struct {
	refused
	until time.Time
	err   error
}

func (b withMember) MembersAndHistory(context.Context, string, int) ([]contract.MemberEntry, []register.Event, error) {
	return []contract.MemberEntry{{ID: "B", Until: b.until}}, nil, b.err
}

func TestPresenceOfPollingCandidates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := memstore.NewRegister()
		polling, soon := refused{memory, memory}, time.Now().Add(time.Second)
		stepDownFor := func(database register.Register, id string) error {
			_, err := register.New(database).Administer(t.Context(), "", contract.AdminRequest{To: id})
			return err
		}
		join(t, memory, "A").acquire()
		must.Be(t, stepDownFor(withMember{polling, soon, nil}, "B"), contract.ErrNotCandidate) // no candidate is recorded as polling, so B has stopped
		b := join(t, polling, "B")
		b.bid.Priority, b.bid.Preempts = 1, true
		if state := b.acquire(); state.StepDown == nil {
			t.Error("a polling candidate did not preempt the leader")
		}
		must.Succeed(t, stepDownFor(withMember{polling, soon, nil}, "B"))
		must.Be(t, stepDownFor(withMember{polling, soon, nil}, "C"), contract.ErrNotCandidate)
		must.Be(t, stepDownFor(withMember{polling, time.Now(), nil}, "B"), contract.ErrNotCandidate)
		must.Succeed(t, stepDownFor(withMember{polling, soon, io.EOF}, "C")) // the member list is unavailable
		must.Succeed(t, stepDownFor(polling, "C"))
	})
}

// loadCounter is a Register that counts its Load calls and is not a Watcher.
type loadCounter struct {
	register.Register
	loads int
}

func (c *loadCounter) Load(ctx context.Context, key string, by register.Requester) (register.Entry, error) {
	c.loads++
	return c.Register.Load(ctx, key, by)
}

func TestPollingLeaderReleasesWithoutALoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := &loadCounter{Register: memstore.NewRegister()}
		a := join(t, database, "A")
		a.acquire()
		database.loads = 0
		a.release()
		if database.loads != 0 {
			t.Errorf("Release called Load %d times, want 0", database.loads)
		}
	})
}
