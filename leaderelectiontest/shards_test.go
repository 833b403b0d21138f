package leaderelectiontest_test

import (
	"context"
	"errors"
	"fmt"

	"example.com/leaderelection/leaderelectiontest"
)

func ExampleShards() {
	ctx, stop := context.WithCancel(context.Background())
	shards, events, ended := leaderelectiontest.NewShards(32), make(chan string), make(chan error)
	go func() {
		ended <- shards.Lead(ctx, func(ctx context.Context, shard int) error {
			events <- fmt.Sprint("works on ", shard)
			if shard == 7 {
				context.AfterFunc(ctx, func() { events <- "loses 7" })
				return errors.New("bad row")
			}
			<-ctx.Done()
			events <- fmt.Sprint("stops ", shard)
			return nil
		})
	}()
	shards[7].BecomeLeader()
	fmt.Println(<-events)
	fmt.Println(<-events) // the error ends only this shard's term
	for _, step := range []func(){shards[3].BecomeLeader, shards[3].LoseLeadership} {
		step()
		fmt.Println(<-events)
	}
	stop()
	fmt.Println(<-ended)
	// Output:
	// works on 7
	// loses 7
	// works on 3
	// stops 3
	// <nil>
}
