package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests are about commands that exit on their own and leave survivors, and about survivors that
// /proc does not show. Where a lease lasts for minutes, only a release can free it in time.

// crashesBesideUnkillable is a script that fails and leaves a survivor.
const crashesBesideUnkillable = leavesUnkillable + "; exit 3"

func statusOfBeat(url string) string { return callOn(url, "status", "--key", "beat").stdout }

func awaitNotStopping(t *testing.T, url string) {
	t.Helper()
	await(t, "the report of the survivor", func() bool { return strings.Contains(statusOfBeat(url), "not stopping") })
}

func awaitCrashInHistory(t *testing.T, url string) {
	t.Helper()
	await(t, "the crash in the history", func() bool {
		return strings.Contains(callOn(url, "history", "--key", "beat").stdout, "exit status 3")
	})
}

// startInContainer starts leader in a new PID namespace, through the command wrapper.
func startInContainer(t *testing.T, url string, wrapper []string, args ...string) *process {
	t.Helper()
	container := slices.Concat([]string{"--pid", "--fork", "--kill-child", "--mount-proc"}, wrapper)
	if out, err := exec.Command("unshare", slices.Concat(container, []string{"true"})...).CombinedOutput(); err != nil {
		t.Skipf("needs root, unshare and setpriv: %v, %s", err, out)
	}
	return startProgram(t, "unshare", []string{"LEADER_STORE=" + url}, slices.Concat(container, []string{os.Args[0]}, args)...)
}

func TestServiceWaitsForTheSurvivorsOfACrash(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, restart := range []string{"--restart=false", "--restart=true"} {
		t.Run(restart, func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			leader, survivor := startUnprivileged(t, url,
				"run", restart, "--key", "beat", "--ttl", "5m", "--grace", "100ms", "--", "sh", "-c", crashesBesideUnkillable)

			awaitNotStopping(t, url)
			if got := leader.stdout.String(); strings.Count(got, "\n") != 1 {
				t.Errorf("got the workers %q, want only %s", got, survivor)
			}
			must.Succeed(t, leader.stdin.Close())

			awaitCrashInHistory(t, url)
			if restart == "--restart=false" {
				leader.expectStatus(3)
				return
			}
			await(t, "the next worker", func() bool { return strings.Count(leader.stdout.String(), "\n") > 1 })
		})
	}
}

func TestServiceFailsIfItLosesTheLeaseAfterACrash(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	link := servertest.NewProxy(t, redisWithoutQuarantine(t).Addr())
	leader, _ := startUnprivileged(t, "redis://"+link.Addr(),
		"run", "--restart", "--grace", "1m", "--", "sh", "-c", crashesBesideUnkillable)
	leader.awaitLog("keeping the lease until the processes that could not be killed have exited")

	link.BlackHole()

	leader.awaitLog("leader: the lease is lost, and the command cannot be stopped")
	must.Succeed(t, leader.stdin.Close()) // the survivor holds the pipes of the output
	leader.expectStatus(exit.Failed)
}

func TestJobsAndLocksLeaveTheirDaemonsAlone(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, command := range [][]string{{"once", "--per", "1h"}, {"lock"}} {
		t.Run(command[0], func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			flags := []string{"--key", "beat", "--ttl", "5m", "--grace", "100ms", "--", "sh", "-c", crashesBesideUnkillable}
			leader, _ := startUnprivileged(t, url, slices.Concat(command, flags)...)

			awaitCrashInHistory(t, url)

			must.Succeed(t, leader.stdin.Close()) // the daemon holds the pipes of the output
			leader.expectStatus(3)
		})
	}
}

func TestContainerKeepsItsExitStatusDespiteSurvivors(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()

	leader := startInContainer(t, url, []string{"setpriv", "--bounding-set=-kill"},
		"run", "--key", "beat", "--ttl", "5m", "--grace", "100ms", "--", "sh", "-c", crashesBesideUnkillable)

	leader.expectStatus(3)
	expectIn(t, leader.stderr.String(), survivorsLog)
	awaitCrashInHistory(t, url)
}

func TestLeaseIsKeptForASurvivorThatHidepidHides(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const caps = "+setuid,+dac_override"
	wrapper := []string{
		// The shell stays, so that leader is not the first process.
		"sh", "-c", `mount -o remount,hidepid=2 /proc && "$@"; exit`, "sh",
		"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--inh-caps=" + caps, "--ambient-caps=" + caps,
	}
	url := redisWithoutQuarantine(t).URL()
	leader := startInContainer(t, url, wrapper,
		"run", "--key", "beat", "--ttl", "5m", "--grace", "100ms", "--", "sh", "-c", unkillableChild)
	leader.awaitOutput("\n")

	startOn(t, url, "pause", "--key", "beat")

	awaitNotStopping(t, url)
	expectIn(t, leader.stderr.String(), "hidden process")
	must.Succeed(t, leader.stdin.Close())
	await(t, "the release of the lease", func() bool { return noLeader.MatchString(statusOfBeat(url)) })
}
