//go:build unix

package instance

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHealthCheckLogsOnlyChangedResults(t *testing.T) {
	t.Parallel()
	var lines strings.Builder
	log, last := slog.New(slog.NewTextHandler(&lines, nil)), ""
	reset := func(port int) error {
		return &net.OpError{Op: "read", Source: &net.TCPAddr{Port: port}, Err: errors.New("reset")}
	}
	refused := &net.OpError{Op: "dial", Err: errors.New("refused")}
	for _, err := range []error{refused, refused, errors.New("503"), reset(1), reset(2)} {
		last = logCheck(log, err, last, false)
	}
	for _, err := range []error{nil, nil, refused} {
		last = logCheck(log, err, last, true)
	}
	got := regexp.MustCompile(`time=\S+ level=|msg=`).ReplaceAllString(lines.String(), "")
	if want := `INFO "health check endpoint is not reachable yet" error=refused
WARN "health check failed" error=503
WARN "health check failed" error=reset
INFO "health check passed"
WARN "health check failed" error=refused
`; got != want {
		t.Errorf("got the log\n%s\nwant\n%s", got, want)
	}
}

type roundTripFunc func(*http.Request) (int, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) {
	status, err := f(r)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(""))}, nil
}

// This test is not parallel because it replaces a transport of the health checks.
func TestWhichChecksCountAsProgress(t *testing.T) {
	network := checkTransports["http"]
	defer func() { checkTransports["http"] = network }()
	if network.(*http.Transport).Proxy != nil {
		t.Error("the health check's transport uses a proxy, want none, because a proxy could respond instead of the application")
	}
	const within, watchedFor = time.Minute, time.Hour
	for name, test := range map[string]struct {
		status    int
		takes     time.Duration // per request; requests are served in sequence, even abandoned ones
		dropEvery int64
		healthy   bool
	}{
		"quick":                {status: 200, healthy: true},
		"slow":                 {status: 200, takes: within * 9 / 10, healthy: true},
		"some are lost":        {status: 200, dropEvery: 20, healthy: true},
		"too slow":             {status: 200, takes: within * 11 / 10},
		"the last good status": {status: 399, healthy: true},
		"the first bad status": {status: 400},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int64
			var mu sync.Mutex
			var free time.Time
			checkTransports["http"] = roundTripFunc(func(r *http.Request) (int, error) {
				if n := requests.Add(1); test.dropEvery > 0 && n%test.dropEvery == 0 {
					<-r.Context().Done()
				}
				mu.Lock()
				takes := max(0, time.Until(free)) + test.takes
				free = time.Now().Add(takes)
				mu.Unlock()
				select {
				case <-time.After(takes):
				case <-r.Context().Done():
				}
				return test.status, r.Context().Err()
			})
			ctx, cancel := context.WithTimeout(t.Context(), watchedFor)
			defer cancel()
			last, longest := time.Now(), time.Duration(0)
			Watchdog{timeout: within, url: "http://127.0.0.1/"}.Poll(ctx, slog.New(slog.DiscardHandler), func() {
				last, longest = time.Now(), max(longest, time.Since(last))
			})
			longest = max(longest, time.Since(last))
			if (longest < within) != test.healthy {
				t.Errorf("%s: longest gap between successes is %v, want under %v: %t", name, longest, within, test.healthy)
			}
			if limit := int64(watchedFor/within)*checksPerWatchdog + 1; test.healthy && requests.Load() > limit {
				t.Errorf("%s: got %d requests, want at most %d", name, requests.Load(), limit)
			}
		})
	}
}
