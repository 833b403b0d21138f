//go:build unix

package e2e

import (
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
)

func TestStoppedInstancesAreNotListed(t *testing.T) {
	t.Parallel()
	var listed []report.Candidate
	retryIfStalled(func() bool {
		url := redisWithoutQuarantine(t).URL()
		all := candidates(t, url, "first", "second")
		sidecar := startOn(t, url, "serve", "--key", "nightly", "--attended=false", "--listen", "127.0.0.1:0")
		sidecar.awaitFollowing()
		// The priority of this command rises after three seconds, which gives it several entries.
		lock := startOn(t, url, "lock", "--key", "nightly", "--wait", "6s", "--", "true")
		once := startOn(t, url, "once", "--key", "nightly", "--per", "hour", "--wait", "1s", "--", "true")
		lock.expectStatus(exit.TimedOut)
		once.expectStatus(exit.TimedOut)
		sidecar.terminate()
		all[1].terminate()
		all[0].terminate()
		listed = askFor[report.Status](t, url, exit.NoLeader, "status", "--key", "nightly").Candidates
		return len(listed) == 0
	})
	if len(listed) > 0 {
		t.Errorf("got the candidates %+v after all instances have stopped, want none", listed)
	}
}

func TestStepDownDoesNotOfferAKilledFollower(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	all := candidates(t, url, "first", "killed", "third")
	all[1].signal(syscall.SIGKILL)
	await(t, "step-down to offer only the live follower", func() bool {
		return strings.Contains(callOn(url, "step-down", "--key", "nightly", "--to", "nobody").stderr, "the candidates are third")
	})
	expectIn(t, ask(t, url, 0, "status", "--key", "nightly"), "killed") // its entry has not expired
	expectIn(t, callOn(url, "step-down", "--key", "nightly", "--to", "killed").stderr, "or has disconnected")
}
