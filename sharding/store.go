package sharding

import (
	"context"
	"sync"
	"time"

	"example.com/leaderelection/contract"
)

// parting is how long it may delay a stop to tell the others.
const parting = time.Second

// shardStore is the store of the shards' elections.
type shardStore struct {
	wrapped
	whole whole
	bids  chan struct{}            // has an element for each that is under way
	heirs func() map[string]string // by the key of a shard
}

func newShardStore(ctx context.Context, w whole) shardStore {
	return shardStore{wrapped{w.store}, w, make(chan struct{}, mostBids), sync.OnceValue(func() map[string]string {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.partingTime())
		defer cancel()
		seen, err := w.survey(ctx)
		if err != nil {
			return nil
		}
		return seen.heirsOf(w.config.InstanceID)
	})}
}

// partingTime leaves the release most of its own.
func (w whole) partingTime() time.Duration { return min(parting, w.config.LockTTL/10) }

// mostBids is how many a member sends at a time. All shards have reason to bid at the same moments. Thousands of bids
// would then wait at the server until their time is over, with renewals behind them, and be sent again.
const mostBids = 16

// Acquire waits for its turn.
func (s shardStore) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	select {
	case s.bids <- struct{}{}:
		defer func() { <-s.bids }()
	case <-ctx.Done(): // the store sends nothing then, and knows that there is nothing to withdraw
	}
	return s.Store.Acquire(ctx, bid)
}

// Release names a successor if the member stops. Else whoever is quickest would get the shard, and the balancer would
// move it once more. Reading and naming share one short time: a release that fails would cost the shard a whole lease.
func (s shardStore) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	if end.Reason == contract.ReasonStopped {
		ctx, cancel := context.WithTimeout(ctx, s.whole.partingTime())
		defer cancel()
		if heir := s.heirs()[lease.Key]; heir != "" {
			_, _ = s.Steer(ctx, lease.Key, contract.Order{Kind: contract.OrderStepDown, By: lease.ID, To: heir, Term: lease.Term})
		}
	}
	return s.Store.Release(ctx, lease, end)
}
