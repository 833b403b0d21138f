package register_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
)

// expiring is a database whose history has its own expiry. Each extension takes a millisecond.
type expiring struct {
	fakedb.DB
	extensions atomic.Int64
	retention  atomic.Int64 // of the last extension
}

func (e *expiring) ExtendHistory(ctx context.Context, _ string, retention time.Duration) error {
	select {
	case <-time.After(time.Millisecond):
		e.extensions.Add(1)
		e.retention.Store(int64(retention))
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (e *expiring) expect(t *testing.T, when string, want int64, wantRetention time.Duration) {
	t.Helper()
	got := e.extensions.Swap(0)
	retention := time.Duration(e.retention.Swap(0))
	if got != want || retention != wantRetention {
		t.Errorf("%s: got %d extensions to %v, want %d to %v", when, got, retention, want, wantRetention)
	}
}

func TestLeaderExtendsTheHistoryHourly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := new(expiring)
		a := join(t, database, "A")
		a.expect("at first", contract.Granted)
		inBackground := func(work func(context.Context)) { go work(t.Context()) }
		ctx := context.WithValue(t.Context(), hooks.BackgroundKey{}, inBackground)
		leadFor := func(length time.Duration) {
			began := time.Now()
			for range length / time.Minute {
				time.Sleep(time.Minute)
				_, err := a.store.Renew(ctx, a.held)
				must.Succeed(t, err)
			}
			if took := time.Since(began); took != length {
				t.Errorf("the renewals took %v, want them not to wait for the history", took-length)
			}
		}
		leadFor(59 * time.Minute)
		database.expect(t, "in the first hour", 0, 0)
		leadFor(5 * time.Hour)
		database.expect(t, "in five more hours", 5, 7*day)

		database.StepClock(-30 * day)
		leadFor(150 * time.Minute)
		if got := database.extensions.Swap(0); got < 2 || got > 4 {
			t.Errorf("got %d extensions in the 2.5 hours after the clock went back, want 2 to 4", got)
		}
	})
}

func TestHistoryOutlastsALongLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := new(expiring)
		a := join(t, database, "A")
		a.bid.TTL = 30 * day
		a.expect("at first", contract.Granted)
		time.Sleep(10 * day)
		a.renew()
		database.expect(t, "after a renewal", 1, 60*day)
	})
}

func TestOtherWritesExtendTheHistoryOnlyIfTheRecordLastsLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := new(expiring)
		database.FailOver(nil)
		a := join(t, database, "A")
		a.expect("without a record", contract.Quarantined)
		time.Sleep(2 * time.Hour)
		a.expect("after the quarantine", contract.Granted)
		database.FailOver(database.Backup())
		join(t, database, "B").expect("after a failover", contract.Held)
		must.Succeed(t, a.store.Release(t.Context(), a.held, contract.End{Done: &contract.Outcome{Per: day}}))
		database.expect(t, "after quarantines and a run", 0, 0)

		skipping := join(t, database, "B")
		skipping.bid.Job.Per = year
		skipping.expect("with a longer period", contract.Done)
		database.expect(t, "after a skip", 1, 4*year+30*day)

		time.Sleep(time.Hour)
		a.administer(contract.AdminRequest{Kind: contract.RequestForget, JobToo: true})
		database.expect(t, "after the election was removed", 0, 0)
	})
}
