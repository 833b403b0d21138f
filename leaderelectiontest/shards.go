package leaderelectiontest

import (
	"context"
	"errors"
	"sync"
)

// Shards stands in for package sharding: a Fake for each shard. shards[3].BecomeLeader gives this instance shard 3,
// and LoseLeadership takes it away.
type Shards []*Fake

// NewShards returns so many, none of which is led.
func NewShards(n int) Shards {
	shards := make(Shards, n)
	for shard := range shards {
		shards[shard] = New()
	}
	return shards
}

// Lead is as sharding.Lead: it calls work for each shard that the test gives it, and returns when ctx has ended and
// all work has returned. If work fails or panics, only its term ends.
func (s Shards) Lead(ctx context.Context, work func(ctx context.Context, shard int) error) error {
	errs := make([]error, len(s))
	var running sync.WaitGroup
	for shard, fake := range s {
		running.Go(func() {
			errs[shard] = fake.Lead(ctx, func(term context.Context) error {
				if err := guarded(term, func(term context.Context) error { return work(term, shard) }); ctx.Err() != nil {
					return err
				}
				return nil
			})
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
