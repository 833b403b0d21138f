package leaderelection

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
)

// unasked is a Store of which nothing is wanted.
type unasked struct{ contract.Store }

func (unasked) Check(contract.Candidate) error { return nil }

// A renewal is answered, and finds its lease valid by the clock; but meanwhile the
// clock had been forward, and IsLeader has denied it (F03). The moment between the
// two, in candidacy.extend, is too short to be met from outside.
func TestRenewalDoesNotReviveALeaseAfterIsLeaderReturnedFalse(t *testing.T) {
	// Given a term,
	e, err := New(unasked{}, nil)
	must.Succeed(t, err)
	clocks := &Clocks{}
	e.UseClocks(clocks)
	c := &candidacy{Election: e}
	sent := e.clock()
	led := newTerm(t.Context(), &term{granted: contract.Lease{Term: 7}}, e.timing, sent)
	defer led.cancelWork(ErrStopped)
	e.current.Store(led.lease)
	if !e.IsLeader() || e.Term() != 7 {
		t.Fatalf("leads %v, term %d", e.IsLeader(), e.Term())
	}

	// whose lease no renewal extends once one of the two has lapsed,
	clocks.Jump(0, time.Hour)
	lapsed := c.extend(led, e.clock())
	clocks.Jump(0, -time.Hour)
	if lapsed || c.extend(led, sent.plus(-time.Hour)) {
		t.Error("it is extended")
	}

	// when the wall clock goes forward by an hour, somebody asks, and it comes back,
	clocks.Jump(0, time.Hour)
	if e.IsLeader() {
		t.Fatal("a lapsed lease is believed in")
	}
	clocks.Jump(0, -time.Hour)

	// then a renewal that was answered does not count.
	if !led.lease.isValidAt(e.clock()) {
		t.Fatal("the clock did not come back")
	}
	if c.extend(led, sent.plus(time.Millisecond)) {
		t.Error("the renewal was taken for one")
	}
	if e.IsLeader() || e.Term() != 0 {
		t.Error("what was denied is true again")
	}
	must.Be(t, led.cause(), ErrLeaseExpired)
}
