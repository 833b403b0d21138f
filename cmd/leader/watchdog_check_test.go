//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/child"
)

// health is the URL of an application. While that hangs, it takes requests and answers none.
type health struct {
	url      string
	hangs    atomic.Bool
	answered atomic.Int64
}

func newHealth(t *testing.T) *health {
	t.Helper()
	h := new(health)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, password, _ := r.BasicAuth(); {
		case password != secret:
			w.WriteHeader(http.StatusUnauthorized)
		case h.hangs.Load():
			<-r.Context().Done()
		default:
			h.answered.Add(1)
			http.Redirect(w, r, "/", http.StatusFound) // for ever, for who follows it
		}
	}))
	t.Cleanup(server.Close)
	h.url = address("http", server.Listener.Addr().String()) + "/?token=hunter2"
	return h
}

func TestF44ACommandWhoseCheckHangsIsSucceeded(t *testing.T) {
	t.Parallel()
	url, app := settledRedis(t).URL(), newHealth(t)
	first := start(t, []string{"LEADER_STORE=" + url, "LEADER_CHECK=" + app.url, "LEADER_WATCHDOG=3s"}, "run", "-v", "--ttl", "30s", "--", "sh", "-c", "env; read line")
	first.awaitLog("--check answers")
	second := run(t, url, "--", "sh", "-c", "echo works; read line")
	second.awaitFollowing()
	await(t, "more checks than fit into --watchdog", func() bool { return app.answered.Load() > 2*checksPerWatchdog })
	if second.stdout.String() != "" {
		t.Fatal("a command whose check answers was ended")
	}
	app.hangs.Store(true)
	second.awaitOutput("works")
	expectStuck(t, url)
	if all := first.stdout.String() + first.stderr.String(); strings.Contains(all, "hunter2") || strings.Contains(all, "NOTIFY_SOCKET") {
		t.Errorf("the password or a socket is in %s", all)
	}
}

func TestF44ServeTakesPartOnlyWhileTheApplicationAnswers(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"--attended=false", "--attended"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			if _, err := uptime(); err != nil && mode == "--attended" {
				t.Skip("--attended needs Linux")
			}
			url, app, host := settledRedis(t).URL(), newHealth(t), child.FreeAddress()
			app.hangs.Store(true)
			sidecar := startOn(t, url, "serve", mode, "--listen", host, "--check", app.url, "--watchdog", "2s", "--grace", "0s", "--retry", "200ms")
			if mode == "--attended" {
				go app.holdLead(t.Context(), host)
			}
			standsAside := func() {
				t.Helper()
				await(t, "/readyz to say why", func() bool {
					return strings.Contains(string(awaitAnswer(t, "http://"+host+"/readyz", http.StatusServiceUnavailable)), errSilent.Error())
				})
			}
			sidecar.awaitLog(`--check fails error="no answer"`)
			standsAside()
			if strings.Contains(sidecar.stderr.String(), "leading") {
				t.Error("it has led before the application answered")
			}

			app.hangs.Store(false)
			awaitAnswer(t, "http://"+host+"/leader", http.StatusOK)
			other := run(t, url, append([]string{"--retry", "200ms"}, reader...)...)
			other.awaitFollowing()
			app.hangs.Store(true)
			other.awaitLog("leading")
			standsAside()
			expectStuck(t, url)

			app.hangs.Store(false)
			awaitAnswer(t, "http://"+host+"/readyz", http.StatusOK)
			app.hangs.Store(true)
			standsAside() // as a follower, too
			if strings.Contains(sidecar.stderr.String(), "hunter2") {
				t.Error("the log has the password")
			}
		})
	}
}

// holdLead hangs up when it is told to stop, and asks again unless the application hangs.
func (h *health) holdLead(ctx context.Context, host string) {
	for first := true; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if h.hangs.Load() && !first {
			continue
		}
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+"/lead", nil)
		if answer, err := http.DefaultClient.Do(request); err == nil {
			first = false
			for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
				if strings.HasPrefix(lines.Text(), "stop") {
					break
				}
			}
			_ = answer.Body.Close()
		}
	}
}

func TestTheLogTellsEachNewResultOfTheCheck(t *testing.T) {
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
	if want := `INFO "--check does not answer yet" error=refused
WARN "--check fails" error=503
WARN "--check fails" error=reset
INFO "--check answers"
WARN "--check fails" error=refused
`; got != want {
		t.Errorf("the log is\n%s", got)
	}
}

type answerer func(*http.Request) (int, error)

func (a answerer) RoundTrip(r *http.Request) (*http.Response, error) {
	status, err := a(r)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(""))}, nil
}

// Not parallel: it replaces the network.
func TestWhichChecksAreSigns(t *testing.T) {
	network := checker.Transport
	defer func() { checker.Transport = network }()
	if network.(*http.Transport).Proxy != nil {
		t.Error("a proxy may answer for the application")
	}
	const within, watchedFor = time.Minute, time.Hour
	for name, test := range map[string]struct {
		status    int
		takes     time.Duration // one request after the other, also those that nobody waits for any more
		losesEach int64
		lives     bool
	}{
		"quick":                {status: 200, lives: true},
		"slow":                 {status: 200, takes: within * 9 / 10, lives: true},
		"some are lost":        {status: 200, losesEach: 20, lives: true},
		"too slow":             {status: 200, takes: within * 11 / 10},
		"the last good status": {status: 399, lives: true},
		"the first bad status": {status: 400},
	} {
		synctest.Test(t, func(t *testing.T) {
			var asked atomic.Int64
			var mu sync.Mutex
			var free time.Time
			checker.Transport = answerer(func(r *http.Request) (int, error) {
				if n := asked.Add(1); test.losesEach > 0 && n%test.losesEach == 0 {
					<-r.Context().Done()
				}
				mu.Lock()
				takes := max(0, time.Until(free)) + test.takes
				free = time.Now().Add(takes)
				mu.Unlock()
				wait(r.Context(), takes)
				return test.status, r.Context().Err()
			})
			ctx, cancel := context.WithTimeout(t.Context(), watchedFor)
			defer cancel()
			last, longest := time.Now(), time.Duration(0)
			watchdogOptions{within: within, check: "http://127.0.0.1/"}.ask(ctx, slog.New(slog.DiscardHandler), func() {
				last, longest = time.Now(), max(longest, time.Since(last))
			})
			if longest = max(longest, time.Since(last)); (longest < within) != test.lives {
				t.Errorf("%s: no sign for %v", name, longest)
			}
			if most := int64(watchedFor/within)*checksPerWatchdog + 1; test.lives && asked.Load() > most {
				t.Errorf("%s: asked %d times", name, asked.Load())
			}
		})
	}
}
