// Package examples shows how to combine elections with third-party libraries. Each function is
// meant to be copied into your program, and its test runs it on two or three instances.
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
	election, err := leaderelection.New(store, leaderelection.NewConfig("invoices"), leaderelection.WithDue("04:00"))
	if err != nil {
		return err
	}
	schedule := cron.New()
	_, err = schedule.AddFunc("0 4 * * *", func() {
		if _, err := election.Once(ctx, leaderelection.PerDay, sendInvoices); err != nil {
			log.Printf("invoices: %v", err)
		}
	})
	if err != nil {
		return err
	}
	schedule.Start()
	<-ctx.Done()
	<-schedule.Stop().Done() // wait for a running job to return
	return nil
}
