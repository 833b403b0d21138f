package instance

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
)

const (
	// checksPerWatchdog is how many health checks are sent per watchdog timeout.
	checksPerWatchdog = 5
	// maxConcurrentChecks limits the health checks in flight. It is more than one so that a lost
	// request does not block the next, and small so that requests do not pile up on a slow
	// application.
	maxConcurrentChecks = 2
	// startupRetryInterval is the longest wait between checks until the first one succeeds, because
	// the application may still be starting.
	startupRetryInterval = time.Second
)

// Poll requests the --check URL periodically until ctx is canceled, and calls onSuccess for each
// check that passes. It logs whenever the result changes.
func (w Watchdog) Poll(ctx context.Context, log *slog.Logger, onSuccess func()) {
	results := make(chan error, maxConcurrentChecks)
	next := time.NewTimer(0)
	defer next.Stop()
	interval := w.timeout / checksPerWatchdog
	succeeded, last := false, ""
	for inFlight := 0; ; {
		due := next.C
		if inFlight == maxConcurrentChecks {
			due = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-due:
			inFlight++
			next.Reset(interval)
			go func() { results <- w.check(ctx) }()
		case err := <-results:
			inFlight--
			if ctx.Err() != nil {
				return
			}
			if err == nil {
				succeeded = true
				onSuccess()
			} else if !succeeded {
				next.Reset(min(interval, startupRetryInterval))
			}
			last = logCheck(log, err, last, succeeded)
		}
	}
}

// logCheck logs the result of a health check if it differs from last. It returns a description of
// the result, to be passed as last in the next call.
func logCheck(log *slog.Logger, err error, last string, hasSucceeded bool) string {
	result := "ok"
	netErr, isNetErr := errors.AsType[*net.OpError](err)
	if isNetErr {
		result = text.OfError(netErr.Err) // omit the source port, which differs for each request
	} else if err != nil {
		result = text.OfError(err)
	}
	switch {
	case result == last:
	case err == nil:
		log.Info("health check passed")
	case isNetErr && netErr.Op == "dial" && !hasSucceeded:
		// This is normal while the application starts, so it is not a warning, which cron would
		// send by mail.
		log.Info("health check endpoint is not reachable yet", "error", result)
	default:
		log.Warn("health check failed", "error", result)
	}
	return result
}
