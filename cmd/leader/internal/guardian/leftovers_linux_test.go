package guardian

import (
	"syscall"
	"testing"
	"time"

	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

func TestExitStatusSurvivesTheGuardian(t *testing.T) {
	for script, status := range map[string]int{"exit 0": 0, "exit 255": 255, "kill -TERM $$": 128 + 15} {
		g, err := runLingering(t, time.Hour, longLease(), "sh", "-c", "setsid sleep 600 & "+script)
		must.Succeed(t, err)
		eventually.That(t, "the command to exit", g.HasExited)
		g.Kill()
		if got, want := outcomeOf(t, g), (Outcome{Status: status, GuardianLost: true}); got != want {
			t.Errorf("%s: got %+v, want %+v", script, got, want)
		}
		if left := leftBehind(0, nil); len(left) > 0 {
			t.Errorf("%s: %v survived the guardian", script, left)
		}
	}
}

// A command that exits with 0 in response to a signal has not finished its work.
func TestStoppedCommandIsNotFinishedByTheDeathOfItsGuardian(t *testing.T) {
	file := t.TempDir() + "/pid"
	g, err := runLingering(t, time.Hour, longLease(), "sh", "-c",
		`trap '' TERM; sleep 600 & trap 'exit 0' TERM; echo $$ >"$0"; wait`, file)
	must.Succeed(t, err)
	pid := awaitPID(t, file)
	must.Succeed(t, g.End(syscall.SIGTERM, time.Hour))
	eventually.That(t, "the command to exit", func() bool { found, _ := inspect(pid); return found.dead })
	time.Sleep(2 * pollInterval) // for the guardian to notice
	g.Dismiss()
	_, err = g.Outcome()
	must.Be(t, err, ErrGone)
}
