package sharding_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/sharding"
)

// Every instance makes the same call. A single instance leads all shards, and gives some of them up
// when others join.
func ExampleLead() {
	ctx, stop := context.WithCancel(context.Background()) // signal.NotifyContext, in a real program
	defer stop()

	const shards = 4
	started := make(chan int)
	// consume runs concurrently for each shard that this instance leads.
	consume := func(ctx context.Context, shard int) error {
		select {
		case started <- shard:
		case <-ctx.Done():
		}
		<-ctx.Done() // process the shard until its term ends
		return nil
	}

	// End the example once all shards have started.
	go func() {
		seen := map[int]bool{}
		for len(seen) < shards {
			seen[<-started] = true
		}
		fmt.Println("leading shards", slices.Sorted(maps.Keys(seen)))
		stop()
	}()

	store := memstore.New() // in a real program, a store that all instances share
	config := leaderelection.NewConfig("ingest")
	config.RetryInterval = 50 * time.Millisecond // starts the example sooner; keep the default
	quiet := leaderelection.WithLogger(slog.New(slog.DiscardHandler))
	err := sharding.Lead(ctx, store, *config, shards, consume, quiet)
	fmt.Println("all work has returned, with error", err)
	// Output:
	// leading shards [0 1 2 3]
	// all work has returned, with error <nil>
}
