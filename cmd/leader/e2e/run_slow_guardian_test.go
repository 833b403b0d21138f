//go:build unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// In these tests a guardian takes long to start up, as on a machine that is short of CPU time.

// gateFile is the environment variable that names the file of a guardianGate.
const gateFile = "TEST_GUARDIAN_GATE"

// A guardianGate is a file that holds up the startup of guardians for as long as it exists.
type guardianGate struct {
	t    *testing.T
	file string
}

// holdUpGuardian makes a guardian process wait at its gate, if it has one.
func holdUpGuardian() {
	gate := os.Getenv(gateFile)
	if gate == "" || os.Args[1] != "guardian" {
		return
	}
	for deadline := time.Now().Add(2 * testTimeout); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(gate); err != nil {
			return
		}
		_ = os.WriteFile(gate+".reached", nil, 0o600)
	}
}

func newGuardianGate(t *testing.T) guardianGate {
	return guardianGate{t: t, file: filepath.Join(t.TempDir(), "gate")}
}

func (g guardianGate) start(url string, args ...string) *process {
	return start(g.t, []string{"LEADER_STORE=" + url, gateFile + "=" + g.file}, args...)
}

func (g guardianGate) close() { must.Succeed(g.t, os.WriteFile(g.file, nil, 0o600)) }

func (g guardianGate) open() { must.Succeed(g.t, os.Remove(g.file)) }

func (g guardianGate) awaitGuardian() {
	g.t.Helper()
	await(g.t, "a guardian at the gate", func() bool {
		_, err := os.Stat(g.file + ".reached")
		return err == nil
	})
}

// expectFreeLease checks that the election named "nightly" stays without a leader for a while.
func expectFreeLease(t *testing.T, url string) {
	t.Helper()
	time.Sleep(time.Second) // time for a wrong bid
	if leader := statusOf(t, url, "nightly").Leader; leader != nil {
		t.Errorf("got the leader %+v while its guardian was starting, want none", leader)
	}
}

func TestSlowGuardianUsesUpNeitherItsTimeoutNorTheLease(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const wait = 20 * time.Second // far above the guardian's timeout for starting a command
	for _, verb := range []string{"run --wait " + wait.String(), "once --per 1h", "lock --no-wait"} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			gate := newGuardianGate(t)
			gate.close()
			p := gate.start(url, strings.Fields(verb+" --key nightly --ttl 1m -- echo ran")...)
			gate.awaitGuardian()
			expectFreeLease(t, url)
			time.Sleep(wait)

			gate.open()

			p.expect(0, "ran\n")
		})
	}
}

func TestNextTermWaitsForItsGuardian(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	gate := newGuardianGate(t)
	p := gate.start(url, "run", "--key", "nightly", "--ttl", "1m", "--retry", "100ms", "--restart",
		"--", "sh", "-c", `echo ready; read -r line; echo "$line"`)
	p.awaitOutput("ready")
	gate.close()
	_, _ = fmt.Fprintln(p.stdin, "first")
	gate.awaitGuardian()
	await(t, "the release of the lease", func() bool { return statusOf(t, url, "nightly").Leader == nil })
	expectFreeLease(t, url)

	gate.open()

	p.awaitOutput("first\nready\n")
}

func TestSignalEndsTheWaitForAGuardian(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGQUIT} {
		for verb, status := range map[string]int{
			"run":           0,
			"once --per 1h": exit.Signalled + int(sig),
			"lock":          exit.Signalled + int(sig),
		} {
			gate := newGuardianGate(t)
			gate.close()
			p := gate.start(url, strings.Fields(verb+" --key nightly -- echo ran")...)
			gate.awaitGuardian()

			p.signal(sig)

			p.expect(status, "")
		}
	}
}

// Otherwise the run would count for the next period, whose own start would then be skipped.
func TestRunBelongsToThePeriodInWhichLeaderBegan(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	clock := newWallClock(t)
	gate := newGuardianGate(t)
	gate.close()
	// A start up to 10 s early counts for the upcoming time, so leader begins 20 s before midnight.
	midnight := time.Now().UTC().Truncate(24 * time.Hour).Add(48 * time.Hour)
	began := time.Now()
	ahead := midnight.Add(-20 * time.Second).Sub(began)
	server.SetClockBack(-ahead)
	write(t, "", clock.file, fmt.Sprint(0, int64(ahead)), 0o600)
	env := []string{"LEADER_STORE=" + server.URL(), "TZ=UTC", clockFile + "=" + clock.file, gateFile + "=" + gate.file}
	p := start(t, env, "once", "--key", "nightly", "--schedule", "@daily", "--", "printenv", "LEADER_RUN_DUE")
	gate.awaitGuardian()
	if time.Since(began) >= 10*time.Second {
		t.Skip("the machine stalled, so leader may have begun too late")
	}
	time.Sleep(time.Until(began.Add(11 * time.Second)))

	gate.open()

	p.expect(0, midnight.Add(-24*time.Hour).Format(time.RFC3339)+"\n")
}
