package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/testenv"
)

const terminatedStatus = exit.Signalled + int(syscall.SIGTERM)

// expectUnknownOutcome checks that the mail ends with the advice to check the job's status, and
// does not call the job a failure.
func (p *process) expectUnknownOutcome(status int, cause string) {
	p.t.Helper()
	p.expectStatus(status)
	mail := strings.TrimSpace(p.mail())
	lastLine := mail[strings.LastIndex(mail, "\n")+1:]
	expectIn(p.t, lastLine, cause, "another machine may have taken it over", "check its status")
	if strings.Contains(mail, "did not succeed") {
		p.t.Errorf("got the mail %q, want it not to report a failure", mail)
	}
}

func TestCronMailsNoFailureIfAnotherMachineTakesOver(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	newJob := func(t *testing.T) cronJob {
		t.Parallel()
		return newCronJob(t, redisWithoutQuarantine(t).URL(), "--ttl=1m")
	}
	completeElsewhere := func(job cronJob) {
		job.exitWith("0")
		job.startMachine().expectNoMail()
		if got := job.starts(); got != 2 {
			job.t.Errorf("the job started %d times, want twice", got)
		}
	}
	t.Run("the running machine is stopped", func(t *testing.T) {
		job := newJob(t)
		running := job.startMachine()
		job.awaitStarts(1)
		running.signal(syscall.SIGTERM)
		running.expectUnknownOutcome(terminatedStatus, "stopped by a signal (terminated)")
		completeElsewhere(job)
	})
	t.Run("a waiting machine is stopped", func(t *testing.T) {
		job := newJob(t)
		running := job.startMachine()
		job.awaitStarts(1)
		waiting := job.startMachine()
		await(t, "a waiting machine", func() bool { return len(statusOf(t, job.url, "invoices").Candidates) > 0 })
		waiting.signal(syscall.SIGTERM)
		waiting.expectUnknownOutcome(terminatedStatus, "stopped by a signal (terminated)")
		job.exitWith("0")
		running.expectNoMail()
	})
	// For example, systemd stops the job's database before it stops the job.
	t.Run("the command fails during a shutdown", func(t *testing.T) {
		job := newJob(t)
		programs := filepath.Dir(write(t, t.TempDir(), "systemctl", "#!/bin/sh\necho stopping; exit 1", 0o700))
		env := []string{"LEADER_STORE=" + job.url, "PATH=" + programs + ":" + os.Getenv("PATH")}
		job.exitWith("3")
		start(t, env, job.args...).expectUnknownOutcome(3, "interrupted (exit status 3)")
		completeElsewhere(job)
	})
}

func TestCronMailsNoFailureIfStoppedWhileRetryingTheLogin(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	server.SetError("WRONGPASS invalid username-password pair")
	machine := newCronJob(t, server.URL()).startMachine()
	machine.awaitLog(loginRefused)
	machine.signal(syscall.SIGTERM)
	machine.expectUnknownOutcome(terminatedStatus, "stopped by a signal (terminated)")
}

func TestCronMailsAKilledJobAsAFailure(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const killed = exit.Signalled + int(syscall.SIGKILL)
	url := redisWithoutQuarantine(t).URL()
	for range 2 { // the job has two attempts
		attempt := once(t, url, "--output-on-failure", "--ttl=1m", "--per=1h", "--", "sh", "-c", "kill -KILL $$")
		attempt.expect(killed, "", "the job did not succeed: exit status 137")
	}
}

func TestStoppedJobHasNoClosingLineUnlessItsOutputIsBuffered(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	leader := once(t, redisWithoutQuarantine(t).URL(), "--ttl=1m", "--per=1h", "--", "sh", "-c", "echo started; exec cat")
	leader.awaitOutput("started")
	leader.signal(syscall.SIGTERM)
	leader.expectStatus(terminatedStatus)
	if log := leader.stderr.String(); strings.Contains(log, "check its status") {
		t.Errorf("got the log %q, want no closing line", log)
	}
}
