package gocronelection_test

import (
	"context"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/leaderelection"
	"example.com/leaderelection/gocronelection"
	"example.com/leaderelection/memstore"
)

// The same program runs on three machines. One of them runs the job.
func ExampleOnce() {
	store := memstore.New()                                                  // redisstore.New(client), in a real program
	scheduler, err := gocron.NewScheduler(gocron.WithStopTimeout(time.Hour)) // longer than the job takes: Shutdown waits for it
	if err != nil {
		fmt.Println(err)
		return
	}
	defer scheduler.Shutdown()

	ran := make(chan bool)
	task, err := gocronelection.Once(store, leaderelection.NewConfig("invoices"), leaderelection.PerDay, func(context.Context) error {
		fmt.Println("sending invoices")
		close(ran)
		return nil
	}, leaderelection.WithDue("04:00"), quiet)
	if err != nil {
		fmt.Println(err)
		return
	}
	when := gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()) // gocron.CronJob("0 4 * * *", false)
	if _, err := scheduler.NewJob(when, task); err != nil {
		fmt.Println(err)
		return
	}
	scheduler.Start()
	<-ran
	// Output: sending invoices
}

// The scheduler runs only on the leader. Its jobs finish before another machine takes over.
func Example_lead() {
	ctx, stop := context.WithCancel(context.Background()) // signal.NotifyContext, in a real program
	defer stop()

	election, err := leaderelection.New(memstore.New(), leaderelection.NewConfig("scheduler"), quiet)
	if err != nil {
		fmt.Println(err)
		return
	}
	err = election.Lead(ctx, func(ctx context.Context) error {
		scheduler, err := gocron.NewScheduler(
			gocron.WithStopTimeout(time.Minute),                  // the election waits 30 s for the jobs, and gocron must not give up before that
			gocron.WithGlobalJobOptions(gocron.WithContext(ctx)), // so that jobs know the term, and when to stop
		)
		if err != nil {
			return err
		}
		job := func(ctx context.Context) {
			if _, ok := leaderelection.TermFromContext(ctx); ok {
				fmt.Println("working")
			}
			stop()
		}
		if _, err := scheduler.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()), gocron.NewTask(job)); err != nil {
			return err
		}
		scheduler.Start()
		<-ctx.Done()
		return scheduler.Shutdown()
	})
	fmt.Println("stopped, with error", err)
	// Output:
	// working
	// stopped, with error <nil>
}
