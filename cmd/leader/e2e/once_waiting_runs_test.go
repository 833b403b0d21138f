//go:build unix

package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestWaitingRunExitsOnlyIfALaterRunKeepsWaiting(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url, otherStore, machine, otherMachine := redisWithoutQuarantine(t).URL(), redisWithoutQuarantine(t).URL(), t.TempDir(), t.TempDir()
	cron := func(url, machine string, flags ...string) *process {
		args := append([]string{"once", "--key", "invoices", "--per", "100ms", "--retry", "100ms"}, flags...)
		return start(t, []string{"LEADER_STORE=" + url, "TMPDIR=" + machine}, append(args, "--", "sh", "-c", "echo begun; read line")...)
	}
	waiting := func(url, machine string, flags ...string) *process {
		time.Sleep(200 * time.Millisecond) // more than --per
		i := cron(url, machine, flags...)
		i.awaitFollowing()
		return i
	}
	expectStillWaiting := func(i *process) {
		t.Helper()
		time.Sleep(time.Second)
		if strings.Contains(i.stderr.String(), "stopped waiting because a later run") {
			t.Fatal("the run stopped waiting, want it to keep waiting")
		}
	}
	hung := cron(url, machine, "--id", "hung")
	hung.awaitOutput("begun")
	cron(otherStore, machine, "--id", "hung").awaitOutput("begun")

	migration := waiting(url, machine, "--per", "1h")
	first := waiting(url, machine)
	others := []*process{waiting(otherStore, machine), waiting(url, otherMachine), waiting(url, machine, "--wait", "1h")}
	expectStillWaiting(first)

	last := waiting(url, machine)
	first.expect(exit.TimedOut, "", "stopped waiting because a later run of the job is also waiting on this machine: hung is the leader")
	expectStillWaiting(migration)
	for _, i := range append(others, migration, hung) {
		i.signal(syscall.SIGTERM)
		i.status()
	}
	last.awaitOutput("begun")
}
