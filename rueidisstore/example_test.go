package rueidisstore_test

import (
	"context"
	"log"
	"net"
	"os/signal"
	"syscall"
	"time"

	"github.com/redis/rueidis"

	"example.com/leaderelection"
	"example.com/leaderelection/rueidisstore"
)

func Example() {
	client, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress:      []string{"localhost:6379"},
		ConnWriteTimeout: 2 * time.Second,                      // drop an unresponsive connection
		Dialer:           net.Dialer{Timeout: 2 * time.Second}, // give up on a slow connection attempt
		DisableCache:     true,                                 // elections do not use the cache
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	election, err := leaderelection.New(rueidisstore.New(client), leaderelection.NewConfig("scheduler"))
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
