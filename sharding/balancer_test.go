package sharding

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// slowBids is a store that answers a later request of the member before each bid in the group's
// election. The member then ignores the response to the bid, because it seems to be outdated.
type slowBids struct {
	contract.Store
	member *member
}

func (s *slowBids) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	if m := s.member; bid.Key == m.name() {
		time.Sleep(time.Millisecond)
		if err := m.order(ctx, contract.Order{Kind: contract.OrderCheckIn, Member: m.self(), Report: m.report()}); err != nil {
			return contract.State{}, err
		}
	}
	return s.Store.Acquire(ctx, bid)
}

func TestBalancerWritesThePlanAfterItsBidWasOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		work := func(ctx context.Context, _ int) error { <-ctx.Done(); return nil }
		options := []leaderelection.Option{leaderelection.WithLogger(slog.New(slog.DiscardHandler))}
		// The first balancer leaves a term behind that the second can mistake for its own.
		for _, id := range []string{"first", "second"} {
			config := *leaderelection.NewConfig("ingest")
			config.InstanceID = id
			slow := &slowBids{Store: store}
			slow.member = newMember(group{config, 2}, slow, work, options)
			ctx, cancel := context.WithTimeout(t.Context(), 3*config.LockTTL)
			must.Succeed(t, slow.member.run(ctx))
			cancel()

			state, err := store.Read(t.Context(), contract.Candidate{Key: "ingest"})
			must.Succeed(t, err)
			if plan := state.Sharded.Plan; plan == nil || !slices.Equal(plan.Members, []string{id}) {
				t.Errorf("the plan is %+v, want one for %q", plan, id)
			}
		}
	})
}
