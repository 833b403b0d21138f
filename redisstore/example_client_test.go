package redisstore_test

import (
	"context"
	"log"
	"os"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/redisstore"
)

// runScheduler does the leader's work until its context is canceled.
var runScheduler func(context.Context) error

func ExampleNewFailoverClient() {
	config := leaderelection.NewConfig("scheduler")
	client := redisstore.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "main",
		SentinelAddrs:    []string{"host1:26379", "host2:26379", "host3:26379"},
		Username:         "elector",
		Password:         os.Getenv("REDIS_PASSWORD"),
		SentinelUsername: "elector",
		SentinelPassword: os.Getenv("SENTINEL_PASSWORD"),
	}, config)
	defer client.Close()

	election, err := leaderelection.New(redisstore.New(client), config)
	if err != nil {
		log.Print(err)
		return
	}
	log.Print(election.Lead(context.Background(), runScheduler))
}

func ExampleNewClusterClient() {
	config := leaderelection.NewConfig("scheduler")
	client := redisstore.NewClusterClient(&redis.ClusterOptions{
		Addrs:    []string{"host1:6379", "host2:6379", "host3:6379"},
		Username: "elector",
		Password: os.Getenv("REDIS_PASSWORD"),
	}, config)
	defer client.Close()

	election, err := leaderelection.New(redisstore.New(client), config)
	if err != nil {
		log.Print(err)
		return
	}
	log.Print(election.Lead(context.Background(), runScheduler))
}
