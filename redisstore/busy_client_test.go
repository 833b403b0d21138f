package redisstore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

func TestF34ElectionWorksWhileBlockingReadsFillThePool(t *testing.T) {
	needPipelinePool(t)
	t.Parallel()
	group := redistest.StartSentinels(t, 1)
	for name, test := range map[string]struct {
		client *redis.Client
		acks   int
	}{
		"one server":      {client: redis.NewClient(redistest.Start(t).Options())},
		"Sentinel":        {client: redis.NewFailoverClient(group.Options())},
		"acknowledgments": {client: redis.NewFailoverClient(group.Options()), acks: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var readers sync.WaitGroup
			defer readers.Wait()
			defer test.client.Close()
			for range test.client.Options().PoolSize + 1 {
				readers.Go(func() { test.client.BLPop(t.Context(), 0, "an empty queue") })
			}
			store := redisstore.New(test.client, redisstore.WithReplicaAcks(test.acks))
			await.That(t, "the pool to be exhausted", func() bool { return isFull(test.client) })

			ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
			defer cancel()
			lease := contract.Lease{Candidate: contract.Candidate{Key: name, InfoKey: name + ":info", ID: "me", TTL: time.Second}}
			await.That(t, "a lease", func() bool {
				lease.Claim = newClaim()
				state, err := store.Acquire(ctx, contract.Bid{Candidate: lease.Candidate, Claim: lease.Claim})
				lease.Term = state.Term
				return err == nil && state.Verdict == contract.Granted
			})
			await.That(t, "a renewal", func() bool {
				state, err := store.Renew(ctx, lease)
				return err == nil && state.Verdict == contract.Granted
			})
			must.Succeed(t, store.Announce(ctx, lease, time.Now()))
			must.Succeed(t, store.Release(ctx, lease, contract.End{}))
		})
	}
}
