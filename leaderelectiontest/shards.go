package leaderelectiontest

import (
	"context"
	"errors"
	"sync"
)

// Shards is a test double for package sharding, with one [Fake] per shard. For example,
// shards[3].BecomeLeader() assigns shard 3 to this instance, and shards[3].LoseLeadership() takes
// it away.
type Shards []*Fake

// NewShards returns n fake shards, none of which has a leader.
func NewShards(n int) Shards {
	shards := make(Shards, n)
	for shard := range shards {
		shards[shard] = New()
	}
	return shards
}

// Lead behaves like sharding.Lead. It calls work for each shard that the test assigns to this
// instance, and returns when ctx is canceled and all work has returned. If work fails or panics,
// only the term of that shard ends.
func (s Shards) Lead(ctx context.Context, work func(ctx context.Context, shard int) error) error {
	errs := make([]error, len(s))
	var running sync.WaitGroup
	for shard, fake := range s {
		running.Go(func() {
			errs[shard] = fake.Lead(ctx, func(term context.Context) error {
				if err := fake.callSafely(term, func(term context.Context) error { return work(term, shard) }); ctx.Err() != nil {
					return err
				}
				return nil
			})
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
