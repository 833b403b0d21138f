package examples

import (
	"context"

	"github.com/hibiken/asynq"

	"example.com/leaderelection"
)

// Asynq runs a github.com/hibiken/asynq scheduler on the leader. The leader enqueues the periodic
// tasks, and any worker can process them. A Scheduler cannot be restarted, so each term creates a
// new one.
func Asynq(ctx context.Context, election *leaderelection.Election, redis asynq.RedisConnOpt, spec string) error {
	return election.Lead(ctx, func(ctx context.Context) error {
		scheduler := asynq.NewScheduler(redis, nil)
		if _, err := scheduler.Register(spec, asynq.NewTask("invoices", nil)); err != nil {
			return err
		}
		if err := scheduler.Start(); err != nil {
			return err
		}
		<-ctx.Done()
		scheduler.Shutdown()
		return nil
	})
}
