package leaderelection

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"example.com/leaderelection/contract"
)

// ErrNoShards is returned by [Operator.PauseShards] and [Operator.ResumeShards] if the election is
// not a group of shards, that is, if no instance has passed its name to sharding.Lead.
var ErrNoShards = errors.New("leaderelection: the election has no shards")

// PauseShards applies [Operator.Pause] to a group of shards and to each of its shards, and returns
// the number of shards. If a shard is waiting to be retried after its work failed, the pause
// replaces that backoff. PauseShards returns as soon as the store has recorded all pauses, so the
// shards' work may still be stopping when it returns.
//
// If PauseShards returns an error, it may have paused only some of the shards. Calling it again is
// safe.
func (o Operator) PauseShards(ctx context.Context, duration time.Duration, keepLeaders bool) (int, error) {
	shards, err := o.countShards(ctx)
	if err != nil {
		return 0, err
	}
	pause := func(ctx context.Context, o Operator) (bool, error) {
		_, err := o.Pause(ctx, duration, keepLeaders)
		return err == nil, err
	}
	if _, err := pause(ctx, o); err != nil {
		return 0, err
	}
	return o.forEachShard(ctx, shards, pause)
}

// ResumeShards applies [Operator.Resume] to a group of shards and to each of its shards, and
// returns the number of shards that were paused. It also ends the backoff of shards whose work has
// failed.
//
// After an error, some shards may still be paused. Calling ResumeShards again is safe.
func (o Operator) ResumeShards(ctx context.Context) (int, error) {
	shards, err := o.countShards(ctx)
	if err != nil {
		return 0, err
	}
	resumed, err := o.forEachShard(ctx, shards, func(ctx context.Context, o Operator) (bool, error) { return o.Resume(ctx) })
	// Resume the group's own election last, so that the group is shown as paused for as long as any
	// of its shards may still be paused.
	if err == nil {
		_, err = o.Resume(ctx)
	}
	return resumed, err
}

func (o Operator) countShards(ctx context.Context) (int, error) {
	if err := o.validate(); err != nil {
		return 0, err
	}
	state, err := o.Store.Read(ctx, contract.Candidate{Key: o.Key})
	switch {
	case err != nil:
		return 0, fmt.Errorf("leaderelection: querying the number of shards: %w", err)
	case state.Sharded == nil:
		return 0, fmt.Errorf("%w: check the name %q, or wait until its instances have started", ErrNoShards, o.Key)
	case state.Sharded.Of != "":
		return 0, fmt.Errorf("%w: %q is itself a shard, so use the name of its group, %q", ErrNoShards, o.Key, state.Sharded.Of)
	}
	return state.Sharded.Shards, nil
}

// concurrentShardRequests limits how many admin requests for shards are in flight at once. It is
// low enough that the lease renewals of a large group do not queue behind those requests.
const concurrentShardRequests = 16

// forEachShard calls request with an Operator for each shard, and returns how many calls reported
// true. It stops at the first error.
func (o Operator) forEachShard(ctx context.Context, shards int, request func(context.Context, Operator) (bool, error)) (int, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var finished, changed atomic.Int64
	var workers sync.WaitGroup
	for first := range concurrentShardRequests {
		workers.Go(func() {
			for shard := first; shard < shards; shard += concurrentShardRequests {
				ok, err := request(ctx, Operator{Store: o.Store, Key: contract.ShardKey(o.Key, shard), Name: o.Name})
				if err != nil {
					fail(err)
					return
				}
				finished.Add(1)
				if ok {
					changed.Add(1)
				}
			}
		})
	}
	workers.Wait()
	if n := int(finished.Load()); n < shards {
		return int(changed.Load()), fmt.Errorf("%w (after %d of %d shards; repeat the request)", context.Cause(ctx), n, shards)
	}
	return int(changed.Load()), nil
}
