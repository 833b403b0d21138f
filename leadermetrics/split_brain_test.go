package leadermetrics_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leadermetrics"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/sharding"
)

// grantSecondLease replaces the election's lease without the knowledge of its leader.
func grantSecondLease(t *testing.T, store contract.Store, key string) {
	t.Helper()
	second := contract.Candidate{Key: key, ID: "second", TTL: time.Minute}
	state, err := store.Read(t.Context(), second)
	must.Succeed(t, err)
	state.Lease.Key = key
	if state.Sharded != nil {
		second.Sharding = state.Sharded.Sharding
	}
	must.Succeed(t, store.Release(t.Context(), state.Lease, contract.End{}))
	_, err = store.Acquire(t.Context(), contract.Bid{Candidate: second, Claim: "second"})
	must.Succeed(t, err)
}

func TestSplitBrainIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := memstore.New()
		a := newInstance(t, shared, "jobs", "a").lead(t, 0)
		a.expect(t, "at first", map[string]float64{"split_brains_total": 0})
		grantSecondLease(t, shared, "jobs")
		pass(5 * time.Second)
		a.expect(t, "after its renewal", map[string]float64{"split_brains_total": 1, "terms_ended_total{deposed}": 1})
	})
}

func TestSplitBrainOfAnotherElectionIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newInstance(t, memstore.New(), "jobs", "a")
		other := &leaderelection.TermError{Reason: contract.ReasonDeposed, Err: leaderelection.ErrSplitBrain}
		must.Be(t, a.Lead(t.Context(), func(context.Context) error { return other }), other)
		a.expect(t, "after the failure", map[string]float64{"split_brains_total": 0})
	})
}

// The shards are draining, so the instance leaves them as soon as it has found the second leader.
func TestSplitBrainOfShardsCanBeScraped(t *testing.T) {
	for aggregate, series := range map[bool]int{true: 1, false: 2} {
		inFleet(t, leadermetrics.Options{AggregateShards: aggregate}, func(f *fleet) {
			f.work = func(ctx context.Context, _ int) error {
				<-ctx.Done()
				time.Sleep(8 * time.Second)
				return nil
			}
			stop := f.join()
			stop()
			pass(time.Second)
			grantSecondLease(f.T, f.store, sharding.Key("ingest", 3))
			grantSecondLease(f.T, f.store, sharding.Key("ingest", 4))
			pass(time.Minute)
			f.expect("split_brains_total", "ingest/", series, 2)
		})
	}
}
