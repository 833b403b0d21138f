package gocronelection_test

import (
	"context"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/leaderelection"
	"example.com/leaderelection/memstore"
)

// The scheduler runs only on the leader. Its jobs return before another machine takes over. A change
// of leader can skip or repeat a run, so use this form only for jobs that share state in memory.
func Example_lead() {
	ctx, stop := context.WithCancel(context.Background()) // signal.NotifyContext, in a real program
	defer stop()

	election, err := leaderelection.New(memstore.New(), leaderelection.NewConfig("scheduler"))
	if err != nil {
		fmt.Println(err)
		return
	}
	job := func(context.Context) { stop() } // ends the example
	err = election.Lead(ctx, func(ctx context.Context) error { return runScheduler(ctx, job) })
	fmt.Println("stopped, with error", err)
	// Output: stopped, with error <nil>
}

// runScheduler runs job every second until ctx is canceled. It creates a scheduler for each term,
// because gocron cannot restart one that has been shut down.
func runScheduler(ctx context.Context, job func(context.Context)) error {
	scheduler, err := gocron.NewScheduler(
		gocron.WithStopTimeout(time.Minute),                  // longer than the 30 s for which the election waits for the jobs
		gocron.WithGlobalJobOptions(gocron.WithContext(ctx)), // so that jobs know the term, and when to stop
	)
	if err != nil {
		return err
	}
	if _, err := scheduler.NewJob(gocron.DurationJob(time.Second), gocron.NewTask(job)); err != nil {
		return err
	}
	scheduler.Start()
	<-ctx.Done()
	return scheduler.Shutdown()
}
