package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// In these tests, a client keeps /lead open after it was told to stop, as during a long step.

func (p *pair) status() string { return callOn(p.redis, "status", "--key", "attended").stdout }

func (p *pair) awaitNotStopping() {
	p.t.Helper()
	await(p.t, `the condition "not stopping"`, func() bool { return strings.Contains(p.status(), "not stopping") })
}

// awaitEnd reads until the sidecar ends the response.
func (h *holder) awaitEnd() {
	h.t.Helper()
	for h.lines.Scan() { // bounded by the request's timeout
	}
	if err := h.lines.Err(); err != nil {
		h.t.Fatalf("the sidecar did not end the response: %v", err)
	}
}

// healthCheck returns the URL of a health check, and a switch that makes the check fail.
func healthCheck(t *testing.T) (url string, fails *atomic.Bool) {
	fails = new(atomic.Bool)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if fails.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, fails
}

func TestSidecarKeepsTheLeaseUntilItsClientDisconnects(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, end := range map[string]func(p *pair){
		"a step-down": (*pair).stepDown,
		"a pause":     func(p *pair) { startOn(p.t, p.redis, "pause", "--key", "attended") },
		"a stop":      func(p *pair) { p.sidecars[0].signal(syscall.SIGTERM) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := attended(t, "--ttl", "5m", "--grace", "100ms")
			client := p.hold(0, "")
			client.await("lead")

			end(p)

			p.awaitNotStopping()
			client.hangUp()
			// The lease would last for minutes, so only a release can free it in time.
			await(t, "the release of the lease", func() bool { return noLeader.MatchString(p.status()) })
			if name == "a stop" {
				p.sidecars[0].expectStatus(0)
			}
		})
	}
}

func TestStoppedSidecarWaitsForAHealthyClientBeyondItsDeadline(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const ttl = 4 * time.Second
	var hasWaited bool
	retryIfStalled(func() bool { // a stall can outlast the lease
		check, _ := healthCheck(t)
		p := attended(t, "--ttl", ttl.String(), "--grace", "0s", "--check", check)
		p.hold(0, "").await("lead")

		p.sidecars[0].signal(syscall.SIGTERM)

		time.Sleep(2 * ttl)
		hasWaited = !p.sidecars[0].HasEnded() && !noLeader.MatchString(p.status())
		return hasWaited
	})
	if !hasWaited {
		t.Error("the sidecar gave up the lease, want it to wait for its client")
	}
}

func TestSidecarStaysAfterItGivesUpOnAClient(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, name := range []string{"a failed check", "an eviction", "a lost lease"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check, fails := healthCheck(t)
			redis := redisWithoutQuarantine(t)
			link := servertest.NewProxy(t, redis.Addr())
			routes := [2]string{"redis://" + link.Addr(), redis.URL()}
			p := attendedThrough(t, redis.URL(), routes, "--grace", "0s", "--check", check, "--watchdog", "10s")
			hung := p.hold(0, "")
			hung.await("lead")
			p.stepDown()
			p.sidecars[0].awaitLog("no other instance can lead")

			var next *holder
			switch name {
			case "a failed check":
				fails.Store(true)
			case "an eviction":
				next = p.hold(0, "?pid="+strconv.Itoa(os.Getpid()))
			case "a lost lease":
				link.BlackHole()
			}

			hung.awaitEnd()
			fails.Store(false)
			link.Restore()
			if next == nil {
				next = p.hold(0, "")
			}
			next.await("lead")
		})
	}
}

func TestStoppedSidecarExitsNormallyIfItLosesTheLease(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	link := servertest.NewProxy(t, redisWithoutQuarantine(t).Addr())
	p := attendedOn(t, "redis://"+link.Addr(), "--grace", "0s")
	p.hold(0, "").await("lead")
	p.sidecars[0].signal(syscall.SIGTERM)
	p.sidecars[0].awaitLog("no other instance can lead")

	link.BlackHole()

	p.sidecars[0].expect(0, "", "lease was lost while the work was still stopping")
}
