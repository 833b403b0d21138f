package redisfence_test

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/fence/redisfence"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/sharding"
)

// docs/guides/sharding.md quotes this function.

func saveOffset(ctx context.Context, client *redis.Client, shard int, offset int64) error {
	prefix := "{offsets:" + sharding.Key("ingest", shard) + "}"
	return redisfence.New(client, prefix+":fence").Set(ctx, prefix+":offset", offset, 0)
}

func TestRecipeFencesEachShardSeparately(t *testing.T) {
	client := start(t).client
	inTerm := func(term int64) context.Context { return leaderelection.ContextWithTerm(t.Context(), term) }
	must.Succeed(t, saveOffset(inTerm(20), client, 0, 1))
	must.Succeed(t, saveOffset(inTerm(10), client, 1, 2)) // a lower term, but of another shard
	must.Be(t, saveOffset(inTerm(10), client, 0, 3), fence.ErrStale)
	if got := client.Get(t.Context(), "{offsets:ingest/0}:offset").Val(); got != "1" {
		t.Errorf("the offset of shard 0 is %q, want 1", got)
	}
}
