package examples

import (
	"context"
	"log/slog"
	"time"

	"example.com/leaderelection"
)

// LeadAndRetry is like Lead, but rejoins the election with a backoff after work has returned an
// error during its term. Another instance can take over in the meantime. Unlike an error that work
// only logs, the failure appears in "leader history" and in the metrics.
//
// Exit if LeadAndRetry returns an error, which it does for a panic, and for work that fails or does
// not stop during the shutdown. To also get an error for work that does not stop at other times,
// use [leaderelection.WithReturnOnDrainTimeout]. Don't register callbacks on the election, because
// if work has failed in the same term, LeadAndRetry does not report a panic in a callback.
func LeadAndRetry(ctx context.Context, election *leaderelection.Election, work func(context.Context) error) error {
	// Stay well below a minute, because the alert NobodyLeads fires after a minute without a
	// leader.
	const maxDelay = 30 * time.Second
	for delay := time.Second; ; delay = min(2*delay, maxDelay) {
		err := election.Lead(ctx, func(ctx context.Context) error {
			started := time.Now()
			err := work(ctx)
			if err != nil && ctx.Err() == nil {
				return workError{error: err, ranFor: time.Since(started)}
			}
			return err
		})
		failure, canRetry := err.(workError) //nolint:errorlint // errors.As would also retry a joined ErrDrainTimeout
		if !canRetry || ctx.Err() != nil {
			return err
		}
		if failure.ranFor > 5*time.Minute { // the work had recovered
			delay = time.Second
		}
		slog.Warn("work failed; rejoining the election", "error", err, "delay", delay)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return nil
		}
	}
}

// workError is an error that the work returned during its term.
type workError struct {
	error
	ranFor time.Duration
}

func (e workError) Unwrap() error { return e.error }
