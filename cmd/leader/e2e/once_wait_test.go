//go:build unix

package e2e

import (
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
)

// Else cron starts one process after the other, all weekend.
func TestOnceExitsWhenNoInstanceCanRunTheJob(t *testing.T) {
	t.Parallel()
	server := settledRedis(t)
	once(t, server.URL(), "--per", "1ms", "--", "false").expectStatus(1)
	ask(t, server.URL(), 0, "pause", "--key", "invoices")
	for says, i := range map[string]*process{
		"no instance can run the job now: the election was paused by": once(t, server.URL(), "--no-wait", "--ttl", "4s", "--per", "1ms", "--", "echo", "ran"),
		"no instance could run the job for 1.5s: ":                    once(t, nobodyListens, "--ttl", "500ms", "--per", "1ms", "--", "echo", "ran"),
	} {
		i.expect(exit.TimedOut, "", says)
	}
	ask(t, server.URL(), 0, "resume", "--key", "invoices")
	expectDone(t, server.URL(), false, "--no-wait", "--retry-failed")
}
