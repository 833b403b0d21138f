package e2e

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests cover processes that a job leaves running, such as a log pipe, a mail program or a
// server that the job restarted.

func TestBackgroundProcessesOfAJobMayFinish(t *testing.T) {
	t.Parallel()
	i := once(t, redisWithoutQuarantine(t).URL(), "--quiet", "--grace", "1h", "--per", "1h", "--", "sh", "-c", `
		(sleep 0.2; echo logged) &
		setsid sh -c "sleep 0.3; echo sent" &
		exit 3`)
	i.expectStatus(3)
	if i.stdout.String() != "logged\nsent\n" || i.logWithoutStalls() != "" {
		t.Errorf("got stdout %q and stderr %q, want the lines logged and sent, and no stderr", i.stdout.String(), i.stderr.String())
	}
}

func TestLingeringProcessesOfAJobAreReported(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	for name, flags := range map[string][]string{"once": {"--per", "1h"}, "once for cron": {"--per", "1h", "--output-on-failure"}, "run": {}} {
		command, _, _ := strings.Cut(name, " ")
		args := slices.Concat([]string{command, "--store", server.URL(), "--key", name, "--quiet", "--grace", "100ms"}, flags)
		i := start(t, nil, append(args, "--", "sh", "-c", "setsid sleep 1000 & sleep 0.1")...)
		i.expect(0, "", "killed processes that the command left running", "sleep (")
	}
}

// A reboot or a pause while a job's mail is being sent must not make the job run again.
func TestJobIsDoneIfItsTermEndsBeforeItsLeftoverProcesses(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	for name, end := range map[string]func(*process){
		"stopped": func(leader *process) { leader.signal(syscall.SIGTERM) },
		"paused":  func(*process) { ask(t, server.URL(), 0, "pause", "--key", "paused") },
	} {
		first := once(t, server.URL(), "--key", name, "--grace", "1h", "--per", "1h", "--", "sh", "-c", "setsid sleep 1000 & exit 3")
		first.awaitLog("waiting for processes that the command left running")
		end(first)
		first.expectStatus(3)
		expectDone(t, server.URL(), true, "--key", name)
	}
}
