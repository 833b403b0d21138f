package sharding_test

import (
	"context"
	"hash/fnv"
	"strconv"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

// docs/guides/sharding.md quotes the next two functions.

func shardOf(key string, shards uint32) int {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(key))
	return int(hash.Sum32() % shards) // unsigned, so never negative
}

func addressOf(ctx context.Context, store contract.Store, shard int) (string, error) {
	election, err := leaderelection.New(store, leaderelection.NewConfig(sharding.Key("ingest", shard)))
	if err != nil {
		return "", err
	}
	leader, err := election.Leader(ctx)
	if err != nil {
		return "", err // ErrNoLeader while the shard moves: retry
	}
	return leader.Address, nil
}

func TestRecipeMapsKeysEvenlyToValidShards(t *testing.T) {
	var keys [30]int
	for n := range 30_000 {
		keys[shardOf("tenant-"+strconv.Itoa(n), 30)]++
	}
	for shard, n := range keys {
		if n < 800 || n > 1200 {
			t.Errorf("shard %d has %d keys, want about 1000", shard, n)
		}
	}
}

func TestRecipeFindsTheLeaderOfAShard(t *testing.T) {
	inCluster(t, 6, func(c *cluster) {
		for _, id := range []string{"a", "b", "c"} {
			c.joinAs(id, leaderelection.WithAddress("http://"+id))
		}
		c.mustBeEvenAfter(soon)
		for shard, worker := range c.spread() {
			if got, err := addressOf(c.Context(), register.New(c.database), shard); err != nil || got != "http://"+worker.id {
				c.Errorf("the address of shard %d is %q, %v, want that of %s", shard, got, err, worker.id)
			}
		}
	})
}
