package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// Otherwise the shell's pipeline would keep working after the script has ended.
func TestApplicationsInTheShellStopAtSIGHUP(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	shell := exampleClients["shell"]
	p := attendedWithoutExpiry(t, shell.standalone(t, shell.holds))
	p.apps[p.duringStep(func(i int) { p.apps[i].signal(syscall.SIGHUP) })].expectStatus(0)
	p.expectWholeSteps()
}

// strictShell returns the command that runs the shell client as a bash script in "strict mode".
func strictShell(t *testing.T, work string) []string {
	t.Helper()
	needs(t, "bash")
	return []string{"bash", "-euo", "pipefail", exampleClients["shell"].standalone(t, work)[1]}
}

// curl fails at every step-down, because the script disconnects by closing the pipe.
func TestSidecarClientsInAStrictShellSurviveStepDowns(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	p := attendedWithoutExpiry(t, strictShell(t, exampleClients["shell"].holds))
	for range 2 {
		p.duringStep(func(int) { p.stepDown() })
	}
	p.apps[p.duringStep(func(i int) { p.apps[i].signal(syscall.SIGTERM) })].expectStatus(0)
	p.expectWholeSteps()
}

func TestSidecarClientsInAStrictShellWaitForTheSidecar(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	command := strictShell(t, exampleClients["shell"].work)
	address := servertest.FreeAddress()
	app := startProgram(t, command[0], []string{"SIDECAR=" + address}, command[1:]...)
	app.awaitLog("curl: (7)")
	startOn(t, redisWithoutQuarantine(t).URL(), "serve", "--attended", "--ttl", "1h", "--listen", address)
	await(t, "a step", func() bool { return strings.Contains(app.stdout.String(), "done in term") })
}

// The script's supervisor must notice the failure.
func TestSidecarClientsInAStrictShellExitAfterAFailedStep(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	command := strictShell(t, "\tfalse\n")
	attended(t, "--ttl", "1h").application(0, command...).expectStatus(1)
}

// The step's last process is the child of a thread, which /proc lists apart from the main thread's.
func TestApplicationsInTheShellKillTheStepAtASecondInterrupt(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "python3")
	const work = `
	python3 -c 'import subprocess, threading
threading.Thread(target=subprocess.run, args=[["sh", "-c", "echo child $$; exec sleep 3600"]]).start()'
`
	p := attended(t, "--ttl", "1h")
	app := p.application(0, exampleClients["shell"].standalone(t, work)...)
	p.awaitLine("child")
	_, pid, _ := strings.Cut(contentOf(p.work), "child ")

	await(t, "the script to exit", func() bool { // a wait that each signal restarts would never end
		app.signal(syscall.SIGINT)
		time.Sleep(time.Second)
		return syscall.Kill(app.Pid, 0) != nil
	})

	await(t, "the step's child to die", func() bool { return contentOf("/proc/"+strings.TrimSpace(pid)+"/cmdline") == "" })
	if log := app.stderr.String(); strings.Contains(log, "did not finish") {
		t.Errorf("got the log %q, want the script not to wait for EXIT_TIMEOUT", log)
	}
}

// The step has so many children that further interrupts arrive while the script kills them.
func TestApplicationsInTheShellFinishTheKillDespiteMoreInterrupts(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	command := exampleClients["shell"].standalone(t, `
	for _ in $(seq 50); do
		sleep 300 &
		echo "child $!"
	done
	echo holding
	wait
`)
	p := attended(t, "--ttl", "1h")
	app := p.application(0, command...)
	p.awaitLine("holding")

	await(t, "the script to exit", func() bool {
		app.signal(syscall.SIGINT)
		return syscall.Kill(app.Pid, 0) != nil
	})

	for _, line := range p.steps() {
		if pid, found := strings.CutPrefix(line, "child "); found {
			await(t, line+" to die", func() bool { return contentOf("/proc/"+pid+"/cmdline") == "" })
		}
	}
}
