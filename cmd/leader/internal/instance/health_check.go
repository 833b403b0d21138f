package instance

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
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

// checkClient sends the health checks. It uses no proxy, which could respond in the application's
// place, and it does not follow redirects. It opens a new connection for each check, because an
// application that no longer accepts connections is not healthy.
var checkClient = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Poll requests the --check URL periodically until ctx is canceled, and calls onSuccess for each
// response with a status below 400. It logs whenever the result changes.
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
	case isNetErr && netErr.Op == "dial" && !hasSucceeded: // normal at startup; cron would mail a warning
		log.Info("health check endpoint is not reachable yet", "error", result)
	default:
		log.Warn("health check failed", "error", result)
	}
	return result
}

// check sends one health check. Its errors omit the URL, which can contain a password.
func (w Watchdog) check(ctx context.Context) error {
	// The timeout allows for the request being queued behind the other checks in flight.
	ctx, cancel := context.WithTimeoutCause(ctx, maxConcurrentChecks*w.timeout, errors.New("no response"))
	defer cancel()
	// Complete has validated the URL.
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, w.url, nil)
	response, err := checkClient.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // Do returns no other error type
		return failed.Err
	}
	_ = response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		return errors.New(response.Status)
	}
	return nil
}
