//go:build unix

package e2e

import (
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestEndQuarantineEndsTheWaitForAMistypedTTL(t *testing.T) {
	t.Parallel()
	server := redistest.StartMini(t) // a new server, so the first election is quarantined
	end := []string{"end-quarantine", "--key", "nightly", "--by", "alice"}
	expectIn(t, ask(t, server.URL(), 0, end...), "election nightly has no quarantine or lease to end")
	typo := startCandidate(t, server.URL(), "typo", "--ttl", "10h")
	typo.awaitLog("is over an hour")
	typo.awaitLog("waiting for any previous lease to expire")
	good := startCandidate(t, server.URL(), "good", "--ttl", "5m")
	good.awaitLog("waiting for any previous lease to expire")
	expectIn(t, callOn(server.URL(), append(end, "--others-are-gone")...).stderr, "typo was active in")

	typo.signal(syscall.SIGKILL) // after a clean stop, it would not be listed
	typo.status()
	server.SetClockBack(-2 * time.Minute)
	listed := callOn(server.URL(), end...)
	expectIn(t, listed.stdout+listed.stderr, "election nightly cannot elect a new leader for 9h5", "typo", "has the long --ttl", "good", "add --others-are-gone")
	if listed.status != exit.Failed {
		t.Errorf("without --others-are-gone: got exit status %d, want %d", listed.status, exit.Failed)
	}

	if got := askFor[report.QuarantineResult](t, server.URL(), 0, append(end, "--others-are-gone")...); !got.Ended || len(got.Heard) != 2 {
		t.Errorf("got %+v, want an ended quarantine and 2 instances", got)
	}
	good.awaitLog("leading")
	expectIn(t, ask(t, server.URL(), 0, end...), "has no quarantine or lease to end")
	expectIn(t, ask(t, server.URL(), 0, "history", "--key", "nightly"), "end-quarantine", "alice")
}
