// Package gocronelection runs jobs of gocron once, on one instance of many:
//
//	task, err := gocronelection.Once(store, leaderelection.NewConfig("invoices"), leaderelection.PerDay, sendInvoices)
//	if err != nil {
//		return err
//	}
//	_, err = scheduler.NewJob(gocron.CronJob("0 4 * * *", false), task)
//
// There is no gocron.Locker here. gocron holds a lock while the job runs. An instance whose
// clock is a little behind then finds the lock free, and runs the job again. Nor could a
// Locker end the job's ctx when the lease is lost. A task can do both.
package gocronelection

import (
	"context"
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// Once returns a task that does work, unless an instance has done so today (leaderelection.PerDay), in another
// period, or within the time per. If the scheduler has gocron.WithLocation, give leaderelection.WithLocation too.
//
// Schedule it on every instance. See [leaderelection.Election.Once] for what per should be, and
// what happens when an instance dies in the middle. gocron.DurationJob counts from each
// scheduler's own start: then choose a per that is only a little shorter than the duration.
//
// Each job needs an election of its own, and so another name in its config. While another instance does
// the work, the task waits, to take over if that one dies. So give a job that may take longer
// than the time between two runs gocron.WithSingletonMode(gocron.LimitModeReschedule). Else the
// next run fails with leaderelection.ErrAlreadyStarted.
//
// gocron drops the task's error, unless the job has a listener: gocron.AfterJobRunsWithError.
func Once(store contract.Store, config *leaderelection.Config, per time.Duration, work func(context.Context) error, options ...leaderelection.Option) (gocron.Task, error) {
	election, err := leaderelection.New(store, config, options...)
	if err != nil {
		return nil, err
	}
	return gocron.NewTask(func(ctx context.Context) error {
		_, err := election.Once(ctx, per, work)
		return err
	}), nil
}

// Elector has a scheduler run its jobs only while the election's instance leads. Give it to
// gocron.WithDistributedElector, and run election.Start.
//
// gocron asks it before a run, and not again. So a job that still runs when the lease is lost or
// released goes on, beside those of the next leader. To have jobs end first, run the scheduler in
// [leaderelection.Election.Lead]: see the example.
func Elector(election leaderelection.LeaderElection) gocron.Elector { return elector{election} }

type elector struct{ election leaderelection.LeaderElection }

func (e elector) IsLeader(context.Context) error {
	if !e.election.IsLeader() {
		return leaderelection.ErrNotLeader
	}
	return nil
}
