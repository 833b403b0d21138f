package examples

import (
	"context"
	"log/slog"
	"sync"

	"go.uber.org/fx"

	"example.com/leaderelection"
)

// An FxJob is a job and its own election, which was created with leaderelection.WithSchedule.
type FxJob struct {
	Election *leaderelection.Election
	Work     func(context.Context) error
}

// FxSchedule runs scheduled jobs while the application runs. Call it once, with all jobs, from a
// function that you pass to fx.Invoke. fx runs stop hooks one at a time, so with a hook for each job,
// the waits could add up to more than its stop timeout of 15 seconds. The store comes from
// [FxRedisStore] in fx.go, which closes its client after the jobs have stopped:
//
//	config := leaderelection.NewConfig("invoices")
//	fx.New(
//		FxRedisStore(&redis.Options{Addr: "localhost:6379"}, config),
//		fx.Invoke(func(lifecycle fx.Lifecycle, app fx.Shutdowner, store FxStore) error {
//			hourly := leaderelection.WithSchedule(crontab.Every(time.Hour))
//			election, err := leaderelection.New(store, config, hourly)
//			if err != nil {
//				return err
//			}
//			FxSchedule(lifecycle, app, FxJob{Election: election, Work: sendInvoices})
//			return nil
//		}),
//	).Run()
func FxSchedule(lifecycle fx.Lifecycle, app fx.Shutdowner, jobs ...FxJob) {
	// Do not use the start hook's context, which expires soon after startup.
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	start := func() {
		for _, job := range jobs {
			running.Go(func() {
				if err := job.Election.RunSchedule(ctx, job.Work); err != nil {
					slog.Error("cannot schedule a job", "error", err)
					_ = app.Shutdown(fx.ExitCode(1))
				}
			})
		}
	}
	// Canceling ctx gives a running job 10 seconds to finish. The election's Stop and Shutdown would
	// interrupt the job immediately, and another instance would repeat it.
	stop := func() {
		cancel()
		running.Wait()
	}
	lifecycle.Append(fx.StartStopHook(start, stop))
}
