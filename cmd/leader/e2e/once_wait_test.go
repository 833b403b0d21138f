//go:build unix

package e2e

import (
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/testenv"
)

// Otherwise the processes that cron starts would pile up for as long as the outage lasts.
func TestOnceExitsWhenNoInstanceCanRunTheJob(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	once(t, server.URL(), "--per", "1ms", "--", "false").expectStatus(1)
	ask(t, server.URL(), 0, "pause", "--key", "invoices")
	unreachable := once(t, unreachableURL, "--ttl", "500ms", "--per", "1ms", "--", "echo", "ran")
	var paused *process
	retryIfStalled(func() bool { // the error describes the last bid, which a stall can turn into a timeout
		paused = once(t, server.URL(), "--no-wait", "--ttl", "4s", "--per", "1ms", "--", "echo", "ran")
		paused.expectStatus(exit.TimedOut)
		return !strings.Contains(paused.stderr.String(), "no response from the store")
	})
	paused.expect(exit.TimedOut, "", "no instance can run the job now: the election was paused by")
	unreachable.expect(exit.TimedOut, "", "no instance could run the job for 1.5s: ")
	ask(t, server.URL(), 0, "resume", "--key", "invoices")
	expectDone(t, server.URL(), false, "--no-wait", "--retry-failed")
}
