package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// "make test-reboot" covers real shutdowns.

// printPIDs is the part of a job's script whose output processesOf reads.
const printPIDs = "echo $PPID $$; "

// processesOf returns the IDs of leader, its guardian and its job, in the order in which systemd
// signals them.
func processesOf(leader *process) []int {
	leader.t.Helper()
	leader.awaitOutput("\n")
	var guardian, job int
	_, err := fmt.Sscan(leader.stdout.String(), &guardian, &job)
	must.Succeed(leader.t, err)
	return []int{leader.cmd.Process.Pid, guardian, job}
}

func signalEach(pids []int, signals ...syscall.Signal) {
	for _, sig := range signals {
		for _, pid := range pids {
			_ = syscall.Kill(pid, sig) // the process may have exited
		}
	}
}

// onceWithSystemctl starts the script job under "leader once", with a script in place of systemctl.
func onceWithSystemctl(t *testing.T, url, systemctl, job string) *process {
	t.Helper()
	programs := filepath.Dir(write(t, t.TempDir(), "systemctl", "#!/bin/sh\n"+systemctl, 0o700))
	env := []string{"LEADER_STORE=" + url, "PATH=" + programs + ":" + os.Getenv("PATH")}
	return start(t, env, "once", "--key", "invoices", "--ttl", "1m", "--grace", "1h", "--per", "1h",
		"--not-here", "75", "--", "sh", "-c", job)
}

func TestAJobThatHandlesASignalToAllProcessesIsNotDone(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, signals := range map[string][]syscall.Signal{
		"unit is stopped": {syscall.SIGTERM},
		"shutdown ends":   {syscall.SIGSTOP, syscall.SIGTERM, syscall.SIGCONT},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			for round := range 20 { // the job's exit races with the signals of the other processes
				key := fmt.Sprint("round-", round)
				script := fmt.Sprintf("trap 'exit %d' TERM; %s read line", round%2, printPIDs)
				leader := once(t, url, "--key", key, "--ttl", "1m", "--per", "1h", "--", "sh", "-c", script)
				signalEach(processesOf(leader), signals...)
				leader.expectStatus(exit.Signalled + int(syscall.SIGTERM))
				expectDone(t, url, false, "--key", key)
			}
		})
	}
}

func TestAJobIsDoneIfOnlyItsGuardianWasSignaled(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	once(t, url, "--per", "1h", "--", "sh", "-c", "kill $PPID").expectStatus(0)
	expectDone(t, url, true)
}

// leader learns of the signal and of the job's exit at the same time.
func TestAJobThatFinishedBeforeASignalToAllProcessesIsDone(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	// The guardian stops the leftover process after it has noticed the job's exit.
	const script = printPIDs + `read line; sleep 1000 &`
	leader := once(t, url, "--ttl", "1m", "--grace", "100ms", "--per", "1h", "--", "sh", "-c", script)
	pids := processesOf(leader)
	leader.signal(syscall.SIGSTOP)
	must.Succeed(t, leader.stdin.Close())
	await(t, "the job to be reaped", func() bool { return syscall.Kill(pids[2], 0) != nil })
	signalEach(pids[:2], syscall.SIGTERM, syscall.SIGCONT)
	leader.expectStatus(0)
	expectDone(t, url, true)
}

func TestOnlyAFailureDuringAShutdownIsRepeated(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, test := range []struct {
		state  string
		status int
		done   bool
	}{
		{state: "stopping", status: 3, done: false},
		{state: "stopping", status: 255, done: false},
		{state: "stopping", status: 0, done: true},
		{state: "starting", status: 3, done: true},
		{state: "degraded", status: 3, done: true},
		{state: "offline", status: 3, done: true},
	} {
		t.Run(fmt.Sprint(test.state, " ", test.status), func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			leader := onceWithSystemctl(t, url, "echo "+test.state+"; exit 1", fmt.Sprint("exit ", test.status))
			leader.expect(test.status, "")
			if logged := strings.Contains(leader.stderr.String(), "failed during a shutdown"); logged == test.done {
				t.Errorf("the log mentions a shutdown: got %t, want %t", logged, !test.done)
			}
			expectDone(t, url, test.done)
		})
	}
}

// systemctl can take seconds, and a machine with --no-wait gives up on a job that is declined slowly.
func TestADeclinedJobDoesNotWaitForSystemctl(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	calls := filepath.Join(t.TempDir(), "calls")
	onceWithSystemctl(t, url, fmt.Sprintf("echo running | tee '%s'", calls), "exit 75").expectStatus(75)
	if contentOf(calls) != "" {
		t.Error("got a call of systemctl, want none")
	}
}

func TestAJobThatFailedBeforeAShutdownIsDoneDespiteItsLeftovers(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	state := write(t, t.TempDir(), "state", "running", 0o600)
	systemctl := fmt.Sprintf("cat '%[1]s'; echo stopping >'%[1]s'", state)
	leader := onceWithSystemctl(t, url, systemctl, printPIDs+"sleep 1000 & exit 3")
	await(t, "the call of systemctl", func() bool { return contentOf(state) == "stopping\n" })
	signalEach(processesOf(leader)[:2], syscall.SIGTERM)
	leader.expectStatus(3)
	expectDone(t, url, true)
}
