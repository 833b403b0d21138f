package register_test

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
)

// The writer's clock may be wrong, so only reports may go by it.
func TestExpiredLeaseIsDiscountedOnlyInReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &fakedb.DB{Clockless: true}
		a := join(t, r, "A")
		a.bid.Job.Per = time.Hour
		a.expect("at first", contract.Granted)
		expiry := time.Now().Add(a.bid.TTL)
		time.Sleep(3 * time.Hour)

		b := join(t, r, "B")
		found, err := b.store.Inspect(t.Context(), b.bid.Key, 1)
		must.Succeed(t, err)
		if got := found.Reported(); got.Leader != nil || !got.Terms[0].Ended.Equal(expiry) {
			t.Errorf("reported %+v, want no leader, and a term that ended at %v", got, expiry)
		}
		if run := found.LastRun(); run == nil || !run.Failed || !found.IsOverdue() {
			t.Errorf("got the last run %+v, overdue at %v; want a failed run that is overdue", run, found.Overdue())
		}
		if found.Leader == nil || !found.Terms[0].Ended.IsZero() {
			t.Errorf("got %+v, want A as the leader, because a pause must still wait for A", found)
		}
		b.expect("after the report", contract.Held)
	})
}

func TestLongQuarantineDoesNotExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &fakedb.DB{Clockless: true}
		a := join(t, r, "A")
		a.bid.SeenTerm, a.bid.SeenTTL = 7, time.Hour
		a.expect("after a data loss", contract.Quarantined)
		time.Sleep(2 * time.Hour)

		b := join(t, r, "B")
		b.expect("as a newcomer", contract.Quarantined)
		if found, err := b.store.Inspect(t.Context(), b.bid.Key, 0); err != nil || found.Reported().Verdict != contract.Quarantined {
			t.Errorf("reported %v, %v; want the quarantine that blocks B", found.Reported().Verdict, err)
		}
	})
}
