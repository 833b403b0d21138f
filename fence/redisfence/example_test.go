package redisfence_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/fence/redisfence"
	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/redisstore"
)

// startRedis returns the options for connecting to a new in-process Redis.
func startRedis() *redis.Options {
	server := fakeredis.New(fakeredis.WithUptime(1 << 40))
	return &redis.Options{
		Dialer:                func(context.Context, string, string) (net.Conn, error) { return server.Dial() },
		ContextTimeoutEnabled: true,
	}
}

// The leader's work writes through a guard, using the context that Lead passes to it.
func Example() {
	options := startRedis()
	electionClient := redisstore.NewClient(options, nil) // an election needs its own client
	defer func() { _ = electionClient.Close() }()
	client := redis.NewClient(options)
	defer func() { _ = client.Close() }()
	guard := redisfence.New(client, "{report}:fence")

	ctx, stop := context.WithCancel(context.Background()) // signal.NotifyContext, in a real program
	quiet := leaderelection.WithLogger(slog.New(slog.DiscardHandler))
	election, _ := leaderelection.New(redisstore.New(electionClient), leaderelection.NewConfig("report"), quiet)
	err := election.Lead(ctx, func(ctx context.Context) error {
		defer stop()
		return guard.Set(ctx, "{report}:latest", "all is well", 0)
	})
	fmt.Println(err, client.Get(context.Background(), "{report}:latest").Val())
	// Output: <nil> all is well
}

// This example shows the error that a late write gets.
func ExampleGuard_Set() {
	client := redis.NewClient(startRedis())
	defer func() { _ = client.Close() }()
	guard := redisfence.New(client, "{report}:fence")
	before := leaderelection.ContextWithTerm(context.Background(), 7) // Lead does this in a real program
	after := leaderelection.ContextWithTerm(context.Background(), 8)

	fmt.Println(guard.Set(after, "{report}:latest", "all is well", 0))
	err := guard.Set(before, "{report}:latest", "from the past", 0)
	fmt.Println(errors.Is(err, fence.ErrStale), err)
	// Output:
	// <nil>
	// true fence: "{report}:fence" has seen term 8: refused a write of term 7
}

// Writes other than SET need a script. This one appends to a list.
func ExampleScript_Run() {
	client := redis.NewClient(startRedis())
	defer func() { _ = client.Close() }()
	guard := redisfence.New(client, "{report}:fence")
	ctx := leaderelection.ContextWithTerm(context.Background(), 7) // Lead does this in a real program

	add := redisfence.NewScript("return redis.call('RPUSH', KEYS[1], unpack(ARGV))")
	length, err := add.Run(ctx, guard, []string{"{report}:lines"}, "first", "second").Int()
	fmt.Println(length, err)
	// Output: 2 <nil>
}
