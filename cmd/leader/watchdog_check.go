package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
)

const (
	// checksPerWatchdog is how often --check is asked in the time in which it must answer once.
	checksPerWatchdog = 5
	// openChecks is how many requests may wait for their answers. One that is lost must not keep the next from
	// being sent, and an application that is slow must not get more and more of them.
	openChecks = 2
	// checkAgain is the longest pause after a request that has failed: the application may just be starting.
	checkAgain = time.Second
)

// checker uses no proxy, which would answer in the application's name. Nor does it follow redirects, or keep a
// connection: an application that accepts none any more doesn't work.
var checker = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// ask asks --check until ctx ends, and calls sign for each good answer. It logs what changes.
func (w watchdogOptions) ask(ctx context.Context, log *slog.Logger, sign func()) {
	answers := make(chan error, openChecks)
	next := time.NewTimer(0)
	defer next.Stop()
	every := w.within / checksPerWatchdog
	var answered, failed bool // ever; the last time
	for open := 0; ; {
		due := next.C
		if open == openChecks {
			due = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-due:
			open++
			next.Reset(every)
			go func() { answers <- w.askOnce(ctx) }()
		case err := <-answers:
			open--
			switch {
			case ctx.Err() != nil:
				return
			case err == nil:
				if failed || !answered {
					log.Info("--check answers")
				}
				answered = true
				sign()
			default:
				if !failed {
					log.Warn("--check fails", "error", text.OfError(err))
				}
				if !answered {
					next.Reset(min(every, checkAgain))
				}
			}
			failed = err != nil
		}
	}
}

// askOnce returns errors without the URL.
func (w watchdogOptions) askOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, openChecks*w.within, errors.New("no answer")) // it may wait behind the others
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, w.check, nil) // complete has parsed it
	answer, err := checker.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // as all of Do's are
		return failed.Err
	}
	_ = answer.Body.Close()
	if answer.StatusCode >= http.StatusBadRequest {
		return errors.New(answer.Status)
	}
	return nil
}
