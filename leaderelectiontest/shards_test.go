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
				return errors.New("bad row")
			}
			<-ctx.Done()
			events <- fmt.Sprint("stops ", shard)
			return nil
		})
	}()
	for _, step := range []func(){shards[7].BecomeLeader, shards[3].BecomeLeader, shards[3].LoseLeadership} {
		step()
		fmt.Println(<-events)
	}
	stop()
	fmt.Println(<-ended)
	// Output:
	// works on 7
	// works on 3
	// stops 3
	// <nil>
}
