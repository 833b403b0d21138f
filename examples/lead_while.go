package examples

import (
	"context"
	"log/slog"
	"time"

	"example.com/leaderelection"
)

// LeadWhile participates in the election only while check returns nil. The check runs every second,
// also on followers, and must return by its context's deadline. If it fails everywhere, there is no
// leader. Monitor the check too, because the election's alerts miss an instance that has not joined.
//
// An error from work ends LeadWhile, as it ends Lead, even if work has only noticed the outage
// before check did, or cannot flush after its cancellation. Have work log such errors instead.
//
// Exit if LeadWhile returns an error. To stop it, cancel ctx: it ignores Stop while check fails.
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
		waitForNextCheck(ctx, 5*time.Second) // or a flapping check would start one term after another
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
