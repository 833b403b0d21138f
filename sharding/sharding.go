// Package sharding elects one leader for each of many pieces of work, such as partitions or tenants, and has
// each instance lead its share of them.
//
//	err := sharding.Lead(ctx, redisstore.New(client), *leaderelection.NewConfig("ingest"), 32, consume)
//
// Each shard is an election of its own, with all promises of package leaderelection: "ingest/0" to "ingest/31".
// The leader of one more, "ingest", is the balancer. It asks leaders of shards to step down in favour of
// instances that lead fewer. Only the spread depends on it: without a balancer, every shard is still led.
package sharding

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
)

// MostShards is as many as Lead takes. Each instance is a candidate for each shard.
const MostShards = 10_000

// ErrOtherShards is wrapped by the error of an instance that disagrees with the store about the number of shards.
// That is also so for Election.Lead under a name that has shards.
var ErrOtherShards = contract.ErrOtherShards

// Lead takes part in the elections of all shards, from 0 to shards-1. It calls work for each shard that this
// instance leads, once for each term, as Election.Lead does: work must return when its ctx ends, and
// TermFromContext and Progress take that ctx. Soon after an instance has come or gone, none leads more than one
// shard above the others.
//
// If work returns an error or panics, that is logged, the shard's term ends as failed, and other instances go
// first. While it ends at once everywhere, the pauses between its terms grow. The other shards go on, and
// for six LockTTLs that one doesn't count in the spread.
//
// Lead blocks. When ctx ends, it hands its shards to the instances that lead fewest, and returns nil once all work
// has returned. It stops all shards and returns an error
//   - that wraps ErrOtherShards, if the store has another number of shards under that name, or somebody leads the
//     whole by Election.Lead. To change the number, stop all instances and call Operator.Forget;
//   - for what makes Election.Start return one, such as ErrDrainTimeout.
//
// As Election.Lead does, it also returns an error with which work fails after ctx has ended.
//
// config names the whole, and gives all elections their durations. Each process needs an InstanceID of its own. The
// options are for each of the elections, but priorities don't count.
func Lead(ctx context.Context, store contract.Store, config leaderelection.Config, shards int, work func(ctx context.Context, shard int) error, options ...leaderelection.Option) error {
	switch {
	case store == nil || work == nil:
		return errors.New("sharding: Lead needs a Store, and work to do")
	case shards < 1 || shards > MostShards:
		return fmt.Errorf("sharding: %d shards: use from 1 to %d", shards, MostShards)
	}
	if err := config.Validate(); err != nil { // which names the instance: it needs one name in all elections
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	m := &member{whole: whole{store, config, shards}, stop: stop, admitted: make(chan struct{})}
	options = append(slices.Clip(options), leaderelection.WithPriority(0))
	balancing, err := m.election(admission{wrapped{store}, m}, config, "", options)
	if err != nil {
		return err
	}
	ofShards, elections := newShardStore(ctx, m.whole), make([]*leaderelection.Election, shards)
	for shard := range elections {
		if elections[shard], err = m.election(ofShards, m.configOf(shard), config.RedisKeyName, options); err != nil {
			return err
		}
	}

	var running sync.WaitGroup
	running.Go(func() { m.balance(ctx, balancing) })
	select {
	case <-ctx.Done():
	case <-m.admitted:
		for shard, election := range elections {
			running.Go(func() {
				m.fail(election.Lead(ctx, func(ctx context.Context) error { return work(ctx, shard) }))
			})
			if !sleep(ctx, m.retry()/time.Duration(max(shards, 200))) { // at the pace at which they will go on
				break
			}
		}
	}
	running.Wait()
	return m.failure()
}

// Key returns the name of a shard's election, for those who ask the store who leads it.
func Key(name string, shard int) string { return name + "/" + strconv.Itoa(shard) }

// whole is all shards, as one instance sees them.
type whole struct {
	store  contract.Store
	config leaderelection.Config
	shards int
}

// askedEvery is how often a follower bids, for all shards together.
const askedEvery = 10 * time.Millisecond

// retry is the RetryInterval of a shard. Followers also bid when a lease ends, so a longer one would save nothing.
func (w whole) retry() time.Duration {
	return max(w.config.RetryInterval, min(time.Duration(w.shards)*askedEvery, w.config.LockTTL))
}

func (w whole) configOf(shard int) leaderelection.Config {
	config, key := w.config, Key(w.config.RedisKeyName, shard)
	config.RedisKeyName, config.RedisInfoKeyName, config.RetryInterval = key, key+":info", w.retry()
	return config
}

// election makes that of a shard of a whole, or of the whole if that name is "".
func (w whole) election(store contract.Store, config leaderelection.Config, of string, options []leaderelection.Option) (*leaderelection.Election, error) {
	store = hooks.Attach(store, hooks.Hooks{Sharding: contract.Sharding{Of: of, Shards: w.shards}})
	return leaderelection.New(store, &config, options...)
}
