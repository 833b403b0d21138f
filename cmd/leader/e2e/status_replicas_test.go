//go:build unix

package e2e

import (
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/redistest"
)

func TestMissingReplicasAreReportedUntilALeaderLasts(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0"))
	awaitReport := func(command string, parts ...string) {
		t.Helper()
		var got callResult
		await(t, "leader "+command+" to report "+parts[0], func() bool {
			got = callOn(primary.URL(), command, "--key", "jobs")
			got.stdout = strings.Join(strings.Fields(got.stdout), " ")
			return got.status == 0 && strings.Contains(got.stdout, parts[0])
		})
		expectIn(t, got.stdout, parts...)
	}
	for _, id := range []string{"a", "b"} {
		args := strings.Fields("once --key jobs --per 1h --replica-acks 1 --id " + id)
		startOn(t, primary.URL(), append(args, readLineCommand...)...)
	}

	awaitReport("status", "condition electing", "replicas were missing")
	awaitReport("doctor", "jobs: electing", "holds the lease. Cause", "start the replicas", "cannot lead without replicas")

	redistest.Start(t).Follow(primary)
	awaitReport("status", "condition healthy")
}
