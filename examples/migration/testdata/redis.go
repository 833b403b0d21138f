package main

import (
	"context"
	"crypto/rand"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/redisstore"
)

const (
	runTime = 400 * time.Millisecond
	maxSkew = 50 * time.Millisecond
)

func runLeaderOnRedis(ctx context.Context) error {
	options, err := redis.ParseURL(*url)
	if err != nil {
		return err
	}
	if *release == "old" {
		client := redis.NewClient(options)
		return repeat(ctx, func() error { return withSetNX(ctx, client, "myapp:leader", work) })
	}
	// GUIDE: Lead
}

func runJobOnRedis(ctx context.Context) error {
	options, err := redis.ParseURL(*url)
	if err != nil {
		return err
	}
	client := redis.NewClient(options)
	store := redisstore.New(redisstore.NewClient(options, nil))
	switch *release {
	case "old":
		return runScheduler(ctx, client, func(_ context.Context, due time.Time) error { return runJob(due) })
	case "both":
		return runOnceUnderLock(ctx, client, store)
	default:
		return runSchedule(ctx, store)
	}
}

func runOnceUnderLock(ctx context.Context, client *redis.Client, store contract.Store) error {
	// GUIDE: election
	// GUIDE: sendOnce
	return runScheduler(ctx, client, func(ctx context.Context, _ time.Time) error { return sendOnce(ctx) })
}

func runSchedule(ctx context.Context, store contract.Store) error {
	// GUIDE: RunSchedule
}

// runScheduler is the old program's scheduler. It starts job each second, under the old lock, and
// lets the job finish at a shutdown.
func runScheduler(ctx context.Context, client *redis.Client, job func(context.Context, time.Time) error) error {
	for {
		due := time.Now().Add(maxSkew).Truncate(time.Second).Add(time.Second)
		select {
		case <-time.After(time.Until(due) + skew(due)):
		case <-ctx.Done():
			return nil
		}
		err := withSetNX(context.WithoutCancel(ctx), client, "invoices", func(ctx context.Context) error {
			// After a stall, another instance may have finished this run and released the lock.
			// Repeating the run would be a fault of the old lock, and not of the recipe.
			if time.Since(due) >= runTime-maxSkew {
				return nil
			}
			return job(ctx, due)
		})
		if err != nil {
			log.Print(err)
		}
	}
}

// skew makes the old release early and late in turn, so that each release gets some of the runs.
func skew(due time.Time) time.Duration {
	switch {
	case *release != "old":
		return 0
	case due.Unix()%2 == 0:
		return -maxSkew
	default:
		return maxSkew
	}
}

func sendInvoices(ctx context.Context) error {
	due, _ := leaderelection.DueFromContext(ctx)
	return runJob(due)
}

func runJob(due time.Time) error {
	log.Print("EVENT begin ", due.Unix())
	defer log.Print("EVENT end")
	time.Sleep(runTime)
	return nil
}

// withSetNX calls work if it gets the lock. The lock outlasts the test, so it needs no renewals.
func withSetNX(ctx context.Context, client *redis.Client, key string, work func(context.Context) error) error {
	const unlock = `if redis.call("GET", KEYS[1]) == ARGV[1] then redis.call("DEL", KEYS[1]) end`
	log.Print("EVENT attempt")
	token := rand.Text()
	defer client.Eval(context.WithoutCancel(ctx), unlock, []string{key}, token) // also if the reply to SET is lost
	isLocked, err := client.SetNX(ctx, key, token, time.Hour).Result()
	if !isLocked {
		return err
	}
	return work(ctx)
}
