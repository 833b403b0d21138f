package register_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// slow is a Register behind a network that delays grants. A request that was sent arrives even if
// the caller has stopped waiting for the response.
type slow struct {
	*memstore.Register
	there, back time.Duration
	copies      int // how often each grant is delivered
}

func (s slow) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	if !change.Stamped || !change.Leads {
		return s.Register.Swap(ctx, key, change)
	}
	type response struct {
		now     register.Entry
		swapped bool
	}
	responses := make(chan response, 1)
	go func() {
		var last response
		for range max(s.copies, 1) {
			time.Sleep(s.there)
			last.now, last.swapped, _ = s.Register.Swap(context.WithoutCancel(ctx), key, change)
		}
		time.Sleep(s.back)
		responses <- last
	}()
	select {
	case a := <-responses:
		return a.now, a.swapped, nil
	case <-ctx.Done():
		return register.Entry{}, false, ctx.Err()
	}
}

// A candidate withdraws its bid while the bid is in flight, or after it was executed and the
// response was lost. The bid must not leave a lease behind, because that would block all other
// candidates (F06 and F08 in docs/design/failures.md).
func TestBidThatWasWithdrawnNeverLeads(t *testing.T) {
	for _, test := range []struct {
		when        string
		there, back time.Duration
		timeout     time.Duration // of the bid
		withdrawn   time.Duration // time from the bid to its withdrawal
	}{
		{"the response was lost", time.Second, time.Hour, 2 * time.Second, 3 * time.Second},
		{"the bid arrives before its release", 3 * time.Second, 0, 2 * time.Second, 4 * time.Second},
		{"the bid arrives after its release", 10 * time.Second, 0, 2 * time.Second, 3 * time.Second},
		{"Acquire is still running", 10 * time.Second, 0, time.Minute, 3 * time.Second},
		{"Acquire is still running, and the bid was executed", time.Second, 10 * time.Second, time.Minute, 3 * time.Second},
	} {
		t.Run(test.when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				database := memstore.NewRegister()
				late, rival := register.New(slow{Register: database, there: test.there, back: test.back}), join(t, database, "rival")
				bid := bidOf("late")
				bid.TTL = 24 * time.Hour // so that the lease does not expire during the test
				go func() {
					ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
					defer cancel()
					if state, err := late.Acquire(ctx, bid); err == nil && state.Verdict == contract.Granted {
						t.Errorf("Acquire returned granted after the bid was withdrawn")
					}
				}()
				time.Sleep(test.withdrawn)
				must.Succeed(t, late.Release(t.Context(), contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim}, contract.End{}))
				time.Sleep(time.Minute) // for requests still in flight
				rival.expect("after the release", contract.Granted)
				time.Sleep(2 * time.Hour)
			})
		})
	}
}

// Other processes write while a bid is in flight, so the bid is rejected and would be retried.
func TestF08BidThatIsWithdrawnIsNotGrantedAtItsSecondTry(t *testing.T) {
	for _, failed := range []bool{false, true} { // whether the withdrawal fails, before the bid is rejected
		synctest.Test(t, func(t *testing.T) {
			database, bid := memstore.NewRegister(), bidOf("late")
			late, rival := register.New(slow{Register: database, there: 2 * time.Second}), join(t, database, "rival")
			go func() { _, _ = late.Acquire(t.Context(), bid) }()
			time.Sleep(time.Second)
			rival.expect("meanwhile", contract.Granted)
			rival.release()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if failed {
				cancel()
			} else {
				time.Sleep(2 * time.Second)
			}
			_ = late.Release(ctx, leaseOf("late", 0), contract.End{})
			time.Sleep(ttl / 2)
			rival.expect("after the withdrawal", contract.Granted)
		})
	}
}

// A client that misses the response sends the bid again. The result is one lease that counts from
// the first delivery, as the candidate does (F07 in docs/design/failures.md).
func TestBidThatIsDeliveredTwiceIsOneLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := memstore.NewRegister()
		a, b := join(t, slow{Register: database, there: 4 * time.Second, copies: 2}, "A"), join(t, database, "B")
		a.expect("though it was delivered twice", contract.Granted)
		if state := b.acquire(); state.Verdict != contract.Held || state.Remaining != ttl-4*time.Second || state.Term != a.held.Term {
			t.Errorf("B's bid: got %v with %v remaining in term %d, want held with 6s in term %d", state.Verdict, state.Remaining, state.Term, a.held.Term)
		}
	})
}

func TestFailedBidsDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		fail := func(id string, n int) contract.Lease {
			bid := bidOf(id)
			bid.Claim = fmt.Sprint(id, "/", n)
			if _, err := store.Acquire(canceled, bid); err == nil {
				t.Fatal("a canceled bid succeeded, want an error")
			}
			return contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim}
		}
		for n := range 1000 {
			fail("A", n)
			// A short-lived candidate withdraws its bid, which needs no request.
			must.Succeed(t, store.Release(canceled, fail(fmt.Sprint("B", n), 0), contract.End{}))
		}
		if got := store.CacheSize(); got > 150 {
			t.Errorf("the store tracks %d items after 2000 failed bids, want at most 150", got)
		}
	})
}

// unheard is a Register in which no candidate watches. It calls meanwhile before it reports that.
type unheard struct {
	*memstore.Register
	meanwhile func()
}

func (r *unheard) IsSubscribed(context.Context, string, string) (bool, error) {
	r.meanwhile()
	return false, nil
}

// A bid reserves an expired lease for the preferred candidate, finds that candidate gone, and then
// takes the lease. It can still be withdrawn between those two writes.
func TestF08BidCanBeWithdrawnAfterItsFirstWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database, bid := &unheard{Register: memstore.NewRegister()}, bidOf("late")
		leader, preferred := join(t, database.Register, "leader"), join(t, database.Register, "preferred")
		leader.expect("first", contract.Granted)
		time.Sleep(ttl - time.Second)
		preferred.bid.Priority = 5
		preferred.store.Watch(t.Context(), bid.Key, "preferred")
		synctest.Wait()
		preferred.expect("before the lease expires", contract.Held)
		time.Sleep(time.Second)

		late := register.New(database)
		database.meanwhile = func() { must.Succeed(t, late.Release(t.Context(), leaseOf("late", 0), contract.End{})) }
		if state, err := late.Acquire(t.Context(), bid); err == nil {
			t.Errorf("the withdrawn bid: got %v, want an error", state.Verdict)
		}
	})
}
