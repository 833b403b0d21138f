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
	// checksPerWatchdog is how often --check is asked in the time in which it must answer once.
	checksPerWatchdog = 5
	// openChecks is how many requests may wait for their answers. One that is lost must not keep the next from
	// being sent, and an application that is slow must not get more and more of them.
	openChecks = 2
	// checkAgain is the longest pause before the first answer: the application may just be starting.
	checkAgain = time.Second
)

// checkClient uses no proxy, which would answer in the application's name. Nor does it follow redirects, or keep a
// connection: an application that accepts none any more doesn't work.
var checkClient = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Poll asks --check until ctx ends, and calls sign for each good answer. It logs what changes.
func (w Watchdog) Poll(ctx context.Context, log *slog.Logger, sign func()) {
	answers := make(chan error, openChecks)
	next := time.NewTimer(0)
	defer next.Stop()
	every := w.timeout / checksPerWatchdog
	answered, last := false, ""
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
			if ctx.Err() != nil {
				return
			}
			if err == nil {
				answered = true
				sign()
			} else if !answered {
				next.Reset(min(every, checkAgain))
			}
			last = logCheck(log, err, last, answered)
		}
	}
}

// logCheck logs what has become of a request, if that is news. It returns that in words, for the next call.
func logCheck(log *slog.Logger, err error, last string, hasAnswered bool) string {
	result := "answers"
	network, ofNetwork := errors.AsType[*net.OpError](err)
	if ofNetwork {
		result = text.OfError(network.Err) // without the port of this request
	} else if err != nil {
		result = text.OfError(err)
	}
	switch {
	case result == last:
	case err == nil:
		log.Info("--check answers")
	case ofNetwork && network.Op == "dial" && !hasAnswered: // as at each start: cron would mail a warning
		log.Info("--check does not answer yet", "error", result)
	default:
		log.Warn("--check fails", "error", result)
	}
	return result
}

// askOnce returns errors without the URL.
func (w Watchdog) askOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, openChecks*w.timeout, errors.New("no answer")) // it may wait behind the others
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, w.url, nil) // Complete has parsed it
	answer, err := checkClient.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // as all of Do's are
		return failed.Err
	}
	_ = answer.Body.Close()
	if answer.StatusCode >= http.StatusBadRequest {
		return errors.New(answer.Status)
	}
	return nil
}
