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

// The same program runs on three machines. One of them runs the job. A rolling update can lose the
// run that is in progress, so prefer [leaderelection.Election.RunSchedule].
func ExampleCron() {
	// In a real program, use a store such as redisstore.New(redisstore.NewClient(options, nil)).
	store := memstore.New()
	scheduler, err := gocron.NewScheduler(gocron.WithStopTimeout(time.Hour)) // longer than the job takes: Shutdown waits for it
	if err != nil {
		fmt.Println(err)
		return
	}
	defer scheduler.Shutdown()

	ran, signalRun := context.WithCancel(context.Background())
	defer signalRun()
	job, task, err := gocronelection.Cron(store, leaderelection.NewConfig("invoices"), "0 4 * * *", func(context.Context) error {
		fmt.Println("sending invoices")
		signalRun()
		return nil
	}, quiet)
	if err != nil {
		fmt.Println(err)
		return
	}
	now := gocron.WithStartAt(gocron.WithStartImmediately()) // so that the example need not wait for 04:00
	if _, err := scheduler.NewJob(job, task, now); err != nil {
		fmt.Println(err)
		return
	}
	scheduler.Start()
	<-ran.Done()
	// Output: sending invoices
}
