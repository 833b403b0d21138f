package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// quietWorker handles SIGTSTP like Sidekiq, and prints the process IDs that processesOf reads.
const quietWorker = `trap "echo quiet" TSTP; trap "echo graceful; exit 0" TERM; ` + printPIDs + `while :; do sleep 0.1; done`

// bash returns a shell that has job control even without a terminal.
func bash(t *testing.T) string { return servertest.Program(t, "bash", "apt-get install bash") }

// startInSession starts a shell script in a new session without a terminal, as a service manager
// does. In the script, $0 is leader and $1 is command.
func startInSession(t *testing.T, url, script, command string) *process {
	t.Helper()
	setsid := servertest.Program(t, "setsid", "apt-get install util-linux")
	cmd := exec.Command(setsid, "--wait", bash(t), "-c", script, os.Args[0], command)
	cmd.Env = append(os.Environ(), "LEADER_STORE="+url)
	return startCommand(t, cmd)
}

// Deployments quiet Sidekiq with "systemctl kill -s TSTP", which signals every process of the unit.
// Linux discards that signal for a session's first process group, and so for leader under systemd.
func TestSIGTSTPToEveryProcessDoesNotPreventAGracefulStop(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	service := startInSession(t, redisWithoutQuarantine(t).URL(), `exec "$0" run --key worker --ttl 1m -- sh -c "$1"`, quietWorker)
	pids := processesInSession(t, service)

	signalEach(pids, syscall.SIGTSTP)
	service.awaitOutput("quiet")
	kill(t, pids[0], syscall.SIGTERM)

	service.awaitOutput("graceful")
	service.expectStatus(0)
}

// If SIGTSTP suspends the command, leader must not keep the lease for it.
func TestSIGTSTPToEveryProcessOfAJobLetsAnotherInstanceTakeOver(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	const script = `set -m; "$0" run --key worker --ttl 5s -- sh -c "$1" & set +m; wait $!`
	pids := processesInSession(t, startInSession(t, url, script, printPIDs+"exec sleep 1000"))

	signalEach(pids, syscall.SIGTSTP)

	startRun(t, url, "--key", "worker", "--", "echo", "ran").expect(0, "ran\n")
}

// processesInSession is like processesOf for a service from startInSession, where leader is not the
// process that the test started. It kills leader when the test ends.
func processesInSession(t *testing.T, service *process) []int {
	t.Helper()
	pids := processesOf(service)
	_, parent, _ := strings.Cut(contentOf(fmt.Sprintf("/proc/%d/status", pids[1])), "PPid:")
	_, err := fmt.Sscan(parent, &pids[0])
	must.Succeed(t, err)
	leader, err := os.FindProcess(pids[0])
	must.Succeed(t, err)
	t.Cleanup(func() { _ = leader.Kill() })
	return pids
}

// A follower's guardian is already running, and must be able to start the command later.
func TestSIGTSTPDoesNotSuspendAFollowersGuardian(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	first := candidates(t, url, "first")[0]
	second := startRun(t, url, "--key", "nightly", "--ttl", "1m", "--", "echo", "ran")
	second.awaitFollowing()
	guardian := guardianOf(t, second)
	await(t, "the guardian's signal handlers", func() bool {
		return contentOf(fmt.Sprintf("/proc/%d/comm", guardian)) == "guardian\n" // set after them
	})

	kill(t, guardian, syscall.SIGTSTP)
	first.signal(syscall.SIGTERM)

	second.expect(0, "ran\n")
	if log := second.stderr.String(); strings.Contains(log, "did not respond") {
		t.Errorf("got the log\n%s\nwant the first guardian to start the command", log)
	}
}

func TestCommandInheritsTheDispositionOfSIGTSTP(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	for setup, want := range map[string]bool{"": false, `trap "" TSTP;`: true} {
		service := startInSession(t, url, setup+`exec "$0" run --key worker -- grep "$1" /proc/self/status`, "SigIgn")
		service.expectStatus(0)
		var mask uint64
		_, err := fmt.Sscanf(service.stdout.String(), "SigIgn: %x", &mask)
		must.Succeed(t, err)
		if got := mask&(1<<(syscall.SIGTSTP-1)) != 0; got != want {
			t.Errorf("after %q: got SIGTSTP ignored = %t, want %t", setup, got, want)
		}
	}
}

// Ctrl-Z must return the prompt if leader has not lent the terminal to its command, even if none of
// its standard files is the terminal.
func TestCtrlZSuspendsLeaderWithRedirectedFiles(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	started := filepath.Join(t.TempDir(), "started")
	const script = `exec 2>&1; set -m; "$0" run -- sh -c 'echo up; exec sleep 100' </dev/null >"$1" 2>&1; echo "status $?"; kill -KILL %1`
	shell := typeAtTerminal(t, redisWithoutQuarantine(t).URL(), exec.Command(bash(t), "-c", script, os.Args[0], started))
	await(t, "the command", func() bool { return strings.Contains(contentOf(started), "up\n") })

	shell.types(ctrlZ)

	shell.awaitOutput(fmt.Sprint("status ", exit.Signalled+int(syscall.SIGTSTP)))
}
