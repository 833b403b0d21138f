package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// readerShell returns a function that starts a shell script in dir, as a reader of a guide would. The
// scripts share a file store, and have leader and the programs of dir on their PATH.
func readerShell(t *testing.T, dir string) func(script string) *process {
	t.Helper()
	binary, err := os.Executable()
	must.Succeed(t, err)
	must.Succeed(t, os.Symlink(binary, filepath.Join(dir, "leader")))
	return func(script string) *process {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "LEADER_STORE=file://"+dir+"/store")
		shell := startCommand(t, cmd)
		t.Cleanup(func() { shell.signalAll(syscall.SIGKILL) })
		return shell
	}
}

// awaitGuideOutput waits until p has printed each line of the guide's log, apart from its numbers.
func (p *process) awaitGuideOutput(guide string) {
	p.t.Helper()
	numbers := regexp.MustCompile(`\d+`)
	for line := range strings.Lines(docexample.Block(p.t, guide, "leader: following")) {
		await(p.t, "a line like "+line, func() bool {
			printed := p.stdout.String() + p.stderr.String()
			return strings.Contains(numbers.ReplaceAllString(printed, "N"), numbers.ReplaceAllString(line, "N"))
		})
	}
}

func TestRunGuideHandsOver(t *testing.T) {
	t.Parallel()
	const guide = "../../../docs/guides/run.md"
	dir := t.TempDir()
	shell := readerShell(t, dir)
	write(t, dir, "compress-logs.sh", docexample.Block(t, guide, "set -e"), 0o600)
	const candidate = "export LEADER_TTL=1h; exec " // a stall must not end a term

	shell(candidate + docexample.Block(t, guide, "leader run --key logs --id a"))
	await(t, "the first worker to create its inbox", func() bool {
		_, err := os.Stat(filepath.Join(dir, "inbox"))
		return err == nil
	})
	b := shell(candidate + docexample.Block(t, guide, "leader run --key logs --id b"))
	b.awaitFollowing()
	shell(docexample.Block(t, guide, "leader step-down")).expectStatus(0)
	b.awaitGuideOutput(guide)
}

func TestApplicationsFollowTheSidecarGuide(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	docexample.MustBeIn(t, filepath.Join(clientsDir, "worker.py"), docexample.Block(t, sidecarGuide, "import time"))
	python := exampleClients["Python"]
	shell := readerShell(t, python.install(t, python.work))
	instance := func(id string) *process {
		address := servertest.FreeAddress()
		script := docexample.Block(t, sidecarGuide, "leader serve --attended --key reports --id "+id)
		script = strings.NewReplacer("127.0.0.1:4042", address, "python3", "exec python3").Replace(script)
		return shell("export LEADER_TTL=1h LEADER_LISTEN=" + address + " SIDECAR=" + address + "\n" + script)
	}

	a := instance("a")
	a.awaitOutput("working")
	b := instance("b")
	b.awaitFollowing()
	a.signal(syscall.SIGINT)
	b.awaitGuideOutput(sidecarGuide)
}

func TestSidecarClientsRunOnALaptopAsInTheGuide(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	python := exampleClients["Python"]
	dir := python.install(t, python.work)
	shell := readerShell(t, dir)
	address := servertest.FreeAddress()
	serve := docexample.Block(t, sidecarGuide, "leader serve --attended --key reports --store")
	shell("unset LEADER_STORE; export HOME=$PWD LEADER_LISTEN=" + address + "\n" + serve)

	write(t, dir, "health.py", `
import lead, time
lead.start()
for _ in range(3600):
    `+strings.TrimSpace(docexample.Block(t, sidecarGuide, "is_leader ="))+`
    print("leader:", is_leader, flush=True)
    time.sleep(0.1)
`, 0o600)
	for range 2 {
		app := shell("SIDECAR=" + address + " exec python3 health.py")
		app.awaitOutput("leader: True")
		app.signal(syscall.SIGKILL)
	}
}

func TestApplicationsWithTheGuidesSchedulerFinishTheirJob(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	python := exampleClients["Python"]
	program := write(t, python.install(t, python.holds), "jobs.py", docexample.Block(t, sidecarGuide, "import os"), 0o600)
	p := attendedWithoutExpiry(t, []string{debianPython, program})
	p.duringStep(func(int) { p.stepDown() })
	stopped := p.duringStep(func(i int) { p.apps[i].signal(syscall.SIGTERM) })
	p.apps[stopped].expectStatus(0)
	p.expectWholeSteps()
}

// Each machine is a network namespace, whose eth0 leads nowhere.
func TestApplicationsFollowTheAddressGuide(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "arping", "curl", "ip", "nsenter", "python3", "unshare")
	const guide = "../../../docs/guides/address.md"
	dir := t.TempDir()
	shell := readerShell(t, dir)
	write(t, dir, "hold-address", docexample.Block(t, guide, "#!/bin/sh"), 0o700)
	var machines, services [2]*process
	on := func(i int, command string) *process {
		return shell("exec nsenter --net --target " + strconv.Itoa(machines[i].Pid) + " " + command)
	}
	hasAddress := func(i int) bool {
		ip := on(i, "ip -4 -brief addr show dev eth0")
		ip.expectStatus(0)
		return slices.Contains(strings.Fields(ip.stdout.String()), "192.0.2.10/32")
	}
	awaitHolder := func(i int) {
		t.Helper()
		await(t, "only machine "+strconv.Itoa(i)+" to have the address", func() bool { return hasAddress(i) && !hasAddress(1-i) })
	}
	for i := range machines {
		machines[i] = shell(`exec unshare --net sh -ec '
			ip link add eth0 type veth peer name peer
			for link in lo eth0 peer; do ip link set $link up; done
			echo booted
			exec cat'`)
		machines[i].awaitOutput("booted")
		services[i] = on(i, "python3 -u -m http.server --bind 127.0.0.1 80")
		services[i].awaitOutput("Serving")
		on(i, docexample.Block(t, guide, "leader run")).awaitLog(" term=")
	}

	on(0, "ip link set peer down").expectStatus(0)
	awaitHolder(1)
	on(0, "ip link set peer up").expectStatus(0)
	services[1].terminate()
	awaitHolder(0)
}
