package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// followAdviceOfPause lets leader pause fail for the election "nightly", and starts the command that
// the error advises, with the instances' TTL.
func followAdviceOfPause(t *testing.T, url, ttl string) *process {
	t.Helper()
	shell := readerShell(t, t.TempDir())
	setup := "export LEADER_STORE='" + url + "'; "
	refused := shell(setup + "leader pause --key nightly")
	refused.expect(exit.Failed, "", "If the store has lost the election", "--ttl")
	lines := strings.Split(strings.TrimSpace(refused.stderr.String()), "\n")
	advised := lines[len(lines)-1]
	return shell(setup + strings.Replace(advised, " -- ", " --ttl "+ttl+" -- ", 1))
}

func TestAdviceOfPauseHoldsAJobAfterRedisRestartsEmpty(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redistest.Start(t)
	url := longTimeoutURL(server)
	ran := filepath.Join(t.TempDir(), "ran")
	server.RestartEmpty()

	// A stall can outlast the short lease, but the election exists in any case.
	followAdviceOfPause(t, url, "3s").status()
	ask(t, url, 0, "pause", "--key", "nightly")

	job := startOn(t, url, "once", "--key", "nightly", "--ttl", "3s", "--per", "1h", "--", "touch", ran)
	job.awaitLog("paused")
	if _, err := os.Stat(ran); err == nil {
		t.Fatal("the job ran during the pause, want it to wait")
	}
	ask(t, url, 0, "resume", "--key", "nightly")
	await(t, "the job to run after the resume", func() bool {
		_, err := os.Stat(ran)
		return err == nil
	})
}

// Redis forgets a leader that is still working. The pause must not succeed before that work has stopped.
func TestAdviceOfPauseWaitsForAForgottenLeader(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redistest.Start(t)
	url := longTimeoutURL(server)
	startOn(t, url, "lock", "--key", "nightly", "--ttl", "2s", "--", "true").status() // keeps the first quarantine short
	leader := startOn(t, url, "run", "--key", "nightly", "--id", "forgotten", "--ttl", "1m", "--heartbeat", "2s", "--",
		"sh", "-c", `trap 'echo stopped; exit' TERM; echo up; while :; do sleep 0.1; done`)
	leader.awaitOutput("up")
	leader.signal(syscall.SIGSTOP) // postpones the renewal that restores the record
	awaitStopped(t, leader.Pid)
	server.RestartEmpty()

	creating := followAdviceOfPause(t, url, "1m")
	creating.awaitLog("waiting")
	leader.signal(syscall.SIGCONT)

	creating.expect(exit.Held, "", "forgotten")
	ask(t, url, 0, "pause", "--key", "nightly")
	leader.awaitOutput("stopped")
}
