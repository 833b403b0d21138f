package redisstore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/memstore"
)

// go-redis ignores a cancellation while it reads, so programs close the client to end a blocking call.
func TestCleanStopOfWorkThatClosesItsClient(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: redistest.Start(t).Addr()})
	election, err := leaderelection.New(memstore.New(), &leaderelection.Config{LockTTL: time.Hour})
	must.Succeed(t, err)
	running, stop := context.WithCancel(t.Context())
	defer stop()
	var popErr error
	must.Succeed(t, election.Lead(running, func(ctx context.Context) error {
		context.AfterFunc(ctx, func() { _ = client.Close() })
		time.AfterFunc(100*time.Millisecond, stop)
		popErr = client.BRPop(ctx, 0, "queue").Err()
		return errors.Join(ctx.Err(), popErr, client.Close())
	}))
	if popErr == nil {
		t.Error("BRPOP succeeded, want the error of its interruption")
	}
}
