// Package examples shows how to combine elections with third-party libraries. Each function is
// meant to be copied into your program, and its test runs it on two or three instances.
//
// [Cron] runs a scheduler on every instance and each job on one. To run a whole scheduler on the
// leader instead, as the asynq and controller-runtime examples do, create a new one inside Lead for
// each term, and wait for its jobs before returning.
package examples

import (
	"context"
	"log"

	"github.com/robfig/cron/v3"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// Cron runs a daily job with github.com/robfig/cron. Every instance has the same schedule, and only
// one of them runs the job.
func Cron(ctx context.Context, store contract.Store, sendInvoices func(context.Context) error) error {
	schedule, err := cron.ParseStandard("0 4 * * *")
	if err != nil {
		return err
	}
	election, err := leaderelection.New(store, leaderelection.NewConfig("invoices"), leaderelection.WithSchedule(schedule))
	if err != nil {
		return err
	}
	scheduler := cron.New()
	scheduler.Schedule(schedule, cron.FuncJob(func() {
		if _, err := election.Once(ctx, leaderelection.PerSchedule, sendInvoices); err != nil {
			log.Printf("invoices: %v", err)
		}
	}))
	scheduler.Start()
	<-ctx.Done()
	<-scheduler.Stop().Done() // wait for a running job to return
	return nil
}
