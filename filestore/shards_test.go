//go:build linux || darwin || windows

package filestore

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/sharding"
)

func TestShardsSpreadAndMove(t *testing.T) {
	t.Parallel()
	const shards = 6
	dir := fastDir(t)
	var workers [shards]atomic.Int32
	join := func(id string) (led *atomic.Int32, leave func()) {
		led = new(atomic.Int32)
		config := leaderelection.NewConfig(key)
		config.InstanceID = id
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			err := sharding.Lead(ctx, New(dir), *config, shards, func(ctx context.Context, shard int) error {
				if workers[shard].Add(1) > 1 {
					t.Errorf("shard %d has two workers, want one", shard)
				}
				led.Add(1)
				<-ctx.Done()
				led.Add(-1)
				workers[shard].Add(-1)
				return nil
			}, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
			if err != nil {
				t.Error(err)
			}
		})
		leave = func() { stop(); wg.Wait() }
		t.Cleanup(leave)
		return led, leave
	}
	a, leave := join("a")
	await.That(t, "a leads all shards", func() bool { return a.Load() == shards })
	b, _ := join("b")
	await.That(t, "each leads half", func() bool { return a.Load() == shards/2 && b.Load() == shards/2 })
	leave()
	await.That(t, "b leads all shards", func() bool { return b.Load() == shards })
}
