package examples

import (
	"context"
	"log/slog"
	"time"

	"example.com/leaderelection"
)

// LeadWhile participates in the election only while check returns nil. The check runs every second,
// also on followers, and must return by its context's deadline. If it fails on all instances, there
// is no leader. Monitor the check separately, because the alerts on the election's metrics do not
// cover an instance that has not joined the election.
//
// If work returns an error, LeadWhile returns that error, as Lead does, and does not rejoin the
// election. That can happen during the very outage that check is meant to detect: work may fail
// before the next check does, or may be unable to flush its data after the failed check has
// canceled it. To rejoin after such an outage, have work log these errors instead of returning
// them.
//
// Exit if LeadWhile returns an error. To stop LeadWhile, cancel ctx. Don't rely on the election's
// Stop method, which LeadWhile does not notice while check is failing.
func LeadWhile(ctx context.Context, election *leaderelection.Election, check, work func(context.Context) error) error {
	for ctx.Err() == nil {
		if passesCheck(ctx, check) {
			healthy, leave := context.WithCancel(ctx)
			go func() {
				defer leave()
				for healthy.Err() == nil && passesCheck(healthy, check) {
					waitForNextCheck(healthy, time.Second)
				}
			}()
			err := election.Lead(healthy, work)
			stopWasCalled := healthy.Err() == nil
			leave()
			if err != nil || stopWasCalled {
				return err
			}
		}
		// Wait before rejoining, or a check that keeps alternating between success and failure
		// would start one term after another.
		waitForNextCheck(ctx, 5*time.Second)
	}
	return nil
}

func passesCheck(ctx context.Context, check func(context.Context) error) bool {
	attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	err := check(attempt)
	if err != nil && ctx.Err() == nil {
		slog.Warn("health check failed; staying out of the election", "error", err)
	}
	return err == nil
}

func waitForNextCheck(ctx context.Context, delay time.Duration) {
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
}
