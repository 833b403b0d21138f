package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/testenv"
)

// In these tests, leader is root in a container that has dropped all capabilities except those with
// which an entrypoint switches users.

const (
	switchUsers     = "-all,+setuid,+setgid"
	lateGuardianLog = "guardian did not stop the command in time"

	// otherUsersWorker exits on SIGTERM, or when the test closes descriptor 3, which must be a copy
	// of standard input.
	otherUsersWorker = `setpriv --reuid=65533 sh -c 'trap "echo saved; exit" TERM; echo ready; read line <&3 & wait'`

	likeGosu = "exec 3<&0; exec " + otherUsersWorker        // the main process switches users
	likeSu   = "exec 3<&0; " + otherUsersWorker + " & wait" // a child switches users
)

// startAsLimitedRoot starts leader with only the given capabilities, and returns once the script
// has printed "ready".
func startAsLimitedRoot(t *testing.T, capabilities, grace, script string) *process {
	t.Helper()
	restrict := []string{"--inh-caps=-all", "--bounding-set=" + capabilities}
	probe := exec.Command("setpriv", slices.Concat(restrict, []string{"setpriv", "--reuid=65533", "true"})...)
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("needs root and setpriv: %v, %s", err, out)
	}
	command := []string{os.Args[0], "run", "--ttl", "1m", "--grace", grace, "--", "sh", "-c", script}
	env := []string{"LEADER_STORE=" + redisWithoutQuarantine(t).URL()}
	leader := startProgram(t, "setpriv", env, slices.Concat(restrict, command)...)
	leader.awaitOutput("ready")
	return leader
}

// awaitLogLine returns the first line of the process's log that contains message.
func awaitLogLine(p *process, message string) string {
	p.t.Helper()
	p.awaitLog(message)
	lines := strings.Split(p.stderr.String(), "\n")
	return lines[slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, message) })]
}

func TestMissingCapKillIsNamed(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct{ script, message string }{
		"gosu": {script: likeGosu, message: lateGuardianLog},
		"su":   {script: likeSu, message: survivorsLog},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader := startAsLimitedRoot(t, switchUsers, "100ms", test.script)

			leader.signal(syscall.SIGTERM)

			expectIn(t, awaitLogLine(leader, test.message), "CAP_KILL")
		})
	}
}

func TestCapKillLetsRootStopAnotherUsersCommand(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, script := range map[string]string{"gosu": likeGosu, "su": likeSu} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader := startAsLimitedRoot(t, switchUsers+",+kill", "1m", script)

			leader.signal(syscall.SIGTERM)

			leader.awaitOutput("saved")
		})
	}
}

func TestFrozenGuardianIsNotBlamedOnCapKill(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	leader := startAsLimitedRoot(t, switchUsers, "100ms", "echo ready; "+awaitWinch+"echo forwarded; read line")
	await(t, "the forwarded signal", func() bool {
		leader.signal(syscall.SIGWINCH)
		return strings.Contains(leader.stdout.String(), "forwarded")
	})
	kill(t, guardianOf(t, leader), syscall.SIGSTOP)

	leader.signal(syscall.SIGTERM)

	if line := awaitLogLine(leader, lateGuardianLog); strings.Contains(line, "CAP_KILL") {
		t.Errorf("got the log line %q, want no advice on permissions for a command of the same user", line)
	}
}
