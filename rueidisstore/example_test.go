package rueidisstore_test

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"github.com/redis/rueidis"

	"example.com/leaderelection"
	"example.com/leaderelection/rueidisstore"
)

func Example() {
	config := leaderelection.NewConfig("scheduler")
	client, err := rueidisstore.NewClient(rueidis.ClientOption{InitAddress: []string{"localhost:6379"}}, config)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	election, err := leaderelection.New(rueidisstore.New(client), config)
	if err != nil {
		log.Print(err)
		return
	}
	election.OnBecomeLeader(func() { log.Print("leading") })
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := election.Start(ctx); err != nil {
		log.Print(err)
	}
}
