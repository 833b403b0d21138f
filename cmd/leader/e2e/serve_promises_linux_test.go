package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// This file checks the numbered promises of docs/reference/sidecar.md. PHP and the shell run their
// example. The other clients run testdata/sidecar/app.*, which repeats a step, calls start unless
// $UNSTARTED is set, and reads these commands from its input:
//
//	start  calls start, and prints "started"
//	stop   calls stop in the background, and prints "stop returned true" or "… false"
//	probe  runs an empty job, and prints "leading true", "… false", or "… unknown" after an error
//	exit   starts to exit, and meanwhile keeps calling start and probing
//	fork   forks a child, and prints its exit status (Python and Ruby)

// withoutStart exempts the clients that are whole programs.
var withoutStart = map[string]string{
	"PHP":   "it has no start or stop, and is a candidate while it runs",
	"shell": "it has no start or stop, and is a candidate while it runs",
}

var promises = []struct {
	name   string
	check  func(t *testing.T, c exampleClient)
	exempt map[string]string // why the row does not apply to a client
}{
	{name: "1 a candidate from start on", check: checkStart, exempt: withoutStart},
	{name: "2 a step-down", check: checkStepDown},
	{name: "3 a killed sidecar", check: checkKilledSidecar},
	{name: "3 a sidecar that is killed during a step-down", check: checkKilledDuringStepDown},
	{name: "3 and 4 a lost lease", check: checkLostLease},
	{name: "5 stop and start", check: checkStopAndStart, exempt: withoutStart},
	{name: "5 stop before the first start", check: checkStopBeforeStart, exempt: withoutStart},
	{name: "5 start during the exit", check: checkStartDuringExit, exempt: map[string]string{
		"asyncio": "its event loop ends before the exit starts, and its exit handler is Python's",
		"PHP":     withoutStart["PHP"],
		"shell":   withoutStart["shell"],
	}},
	{name: "6 bad lines and a broken log", check: checkErrors},
}

func TestSidecarClientsKeepTheirPromises(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, promise := range promises {
		for name, c := range exampleClients {
			t.Run(promise.name+"/"+name, func(t *testing.T) {
				if reason := promise.exempt[name]; reason != "" {
					t.Skip("does not apply: ", reason)
				}
				t.Parallel()
				promise.check(t, c)
			})
		}
	}
}

// faultyClientDelay gives a faulty client time to act. A client acts on each line, and gets one per second.
const faultyClientDelay = 1500 * time.Millisecond

// overlapWarning is part of what every client logs about a job that has lost its lease.
const overlapWarning = "the next leader's work"

func (c exampleClient) isEmbeddable() bool { return c.program != "php" && c.program != "sh" }

func (c exampleClient) isAsync() bool { return c.applications == "asyncio" }

// subject returns the command that the table runs, with the given EXIT_TIMEOUT in its copy of the client.
func (c exampleClient) subject(t *testing.T, exitTimeout time.Duration) []string {
	t.Helper()
	dir := c.install(t, c.holds)
	module := "lead" + filepath.Ext(c.file)
	if c.program == "java" {
		module = "Sidecar.java"
	}
	source := contentOf(filepath.Join(dir, module))
	setting := regexp.MustCompile(`(EXIT_TIMEOUT ?= ?)20\b`)
	if !setting.MatchString(source) {
		t.Fatalf("%s does not match %v", module, setting)
	}
	write(t, dir, module, setting.ReplaceAllString(source, fmt.Sprint("${1}", exitTimeout.Seconds())), 0o600)
	if c.isEmbeddable() {
		return c.command(t, dir, "app"+filepath.Ext(c.file))
	}
	return c.command(t, dir, c.file)
}

// ask sends a command to application i, and returns the rest of the next line that starts with prefix.
func (p *pair) ask(i int, command, prefix string) (answer string) {
	p.t.Helper()
	before := p.count(prefix)
	p.apps[i].request(command)
	await(p.t, "the answer to "+command, func() bool { return p.count(prefix) > before })
	for _, line := range p.steps() {
		if rest, found := strings.CutPrefix(line, prefix); found {
			answer = rest
		}
	}
	return answer
}

// awaitRefusal waits until application i no longer starts jobs.
func (p *pair) awaitRefusal(i int) {
	p.t.Helper()
	await(p.t, "a job that is refused", func() bool { return p.ask(i, "probe", "leading ") == "false" })
}

// expectNoCandidate fails the test if application i connects to its sidecar.
func (p *pair) expectNoCandidate(i int) {
	p.t.Helper()
	time.Sleep(2 * faultyClientDelay) // a client also waits a second before it reconnects
	reason := awaitStatus(p.t, "http://"+p.hosts[i]+"/readyz", http.StatusServiceUnavailable)
	expectIn(p.t, string(reason), "no application holds /lead open")
}

// holdLongStep is like holdStep, but lets lines of the sidecar queue up behind the step. Its function
// expectLastStep fails the test if another step of that term has started since.
func (p *pair) holdLongStep(c exampleClient, term int64) (release, expectLastStep func()) {
	p.t.Helper()
	release = p.holdStep()
	line := fmt.Sprint("working in term ", term)
	limit := p.count(line)
	if c.program == "sh" {
		limit++ // it recognizes old lines by the clock, which one stall of the machine can defeat
	}
	if !c.isEmbeddable() {
		time.Sleep(2 * faultyClientDelay)
	}
	return release, func() {
		p.t.Helper()
		if got := p.count(line); got > limit {
			p.t.Errorf("got %d steps in term %d, want at most %d", got, term, limit)
		}
	}
}

func checkStart(t *testing.T, c exampleClient) {
	command := c.subject(t, time.Hour)
	p := attended(t, "--ttl", "1h")
	p.application(0, slices.Concat([]string{"env", "UNSTARTED=yes"}, command)...)
	if got := p.ask(0, "probe", "leading "); got != "unknown" {
		t.Errorf("a job before start returned %s, want an error", got)
	}
	p.expectNoCandidate(0)
	p.apps[0].request("start")
	p.awaitWork(0)
}

// No application is restarted, so the first leader also has to work again in the same process.
func checkStepDown(t *testing.T, c exampleClient) {
	command := c.subject(t, time.Second)
	p := attended(t, "--ttl", "1h", "--grace", "0s")
	p.application(0, command...)
	p.application(1, command...)
	first, term := p.leader()
	release, expectLastStep := p.holdLongStep(c, term)
	if c.isEmbeddable() && p.ask(first, "probe", "leading ") != "true" {
		t.Error("a second job was refused, want jobs to run concurrently")
	}

	p.stepDown()
	await(t, "the end of the term", func() bool { return p.termOf(first) == 0 })
	if c.isEmbeddable() {
		p.awaitRefusal(first)
	}
	time.Sleep(faultyClientDelay)
	release()
	p.awaitWork(term)
	expectLastStep()

	p.duringStep(func(int) { p.stepDown() })
	if leader, _ := p.leader(); leader != first {
		t.Errorf("instance %d leads after two step-downs, want %d again", leader, first)
	}
	p.expectWholeSteps()
	if log := p.apps[first].stderr.String(); strings.Contains(log, overlapWarning) {
		t.Errorf("got the log %q, want no warning about a step that had the lease", log)
	}
}

func checkKilledSidecar(t *testing.T, c exampleClient) {
	checkKill(t, c, func(*pair) {})
}

func checkKilledDuringStepDown(t *testing.T, c exampleClient) {
	checkKill(t, c, func(p *pair) {
		p.stepDown()
		p.sidecars[0].awaitLog("application has not closed /lead")
	})
}

// The step's deadline is far away, so a coroutine must not be canceled despite the short EXIT_TIMEOUT.
func checkKill(t *testing.T, c exampleClient, before func(*pair)) {
	command := c.subject(t, time.Second)
	p := attended(t, "--ttl", "1h", "--grace", "0s")
	app := p.application(0, command...)
	term := p.awaitWork(0)
	release, expectLastStep := p.holdLongStep(c, term)

	before(p)
	p.sidecars[0].signal(syscall.SIGKILL)
	p.sidecars[0].status()
	p.routes[0] = redisWithoutQuarantine(t).URL() // the old store keeps the lease for an hour
	p.sidecar(0)

	if c.isEmbeddable() {
		app.awaitLog(overlapWarning)
		p.awaitRefusal(0)
	}
	p.expectNoCandidate(0)
	release()
	app.awaitLog(overlapWarning)
	p.awaitWork(term)
	expectLastStep()
	p.expectWholeSteps()
}

func checkLostLease(t *testing.T, c exampleClient) {
	command := c.subject(t, time.Second)
	link := servertest.NewProxy(t, redisWithoutQuarantine(t).Addr())
	p := attendedOn(t, "redis://"+link.Addr(), "--ttl", "3s", "--grace", "0s")
	app := p.application(0, command...)
	p.awaitWork(0)
	release := p.holdStep()
	term := latestTerm(p.steps())

	link.BlackHole()
	await(t, "the end of the lease", func() bool { return p.termOf(0) == 0 })

	switch {
	case c.isAsync():
		app.awaitLog("canceling a job")
		p.awaitLine("the call returned false")
	case c.isEmbeddable(): // the warning is repeated after each EXIT_TIMEOUT
		await(t, "a third warning", func() bool { return strings.Count(app.stderr.String(), overlapWarning) >= 3 })
		p.awaitRefusal(0)
	default:
		time.Sleep(2 * faultyClientDelay)
	}
	release()
	link.Restore()
	p.awaitWork(term)
	if !c.isAsync() { // after a stall, the cancellation can precede the warning
		app.awaitLog(overlapWarning)
		p.expectWholeSteps()
	}
}

func latestTerm(lines []string) (term int64) {
	for _, line := range lines {
		term = max(term, termOfStep(line))
	}
	return term
}

// Without --grace, a disconnect during the step would cause an overlap.
func checkStopAndStart(t *testing.T, c exampleClient) {
	command := c.subject(t, time.Hour)
	p := attended(t, "--ttl", "1h", "--grace", "0s")
	p.application(0, command...)
	p.application(1, command...)
	first := p.duringStep(func(i int) {
		p.apps[i].request("stop")
		p.awaitRefusal(i)
		time.Sleep(faultyClientDelay)
		if p.count("stop returned") > 0 {
			t.Error("stop returned during a step, want it to wait")
		}
	})
	p.awaitLine("stop returned true")
	p.expectNoCandidate(first)

	p.apps[first].request("start")
	p.duringStep(func(i int) { p.apps[i].request("stop") })
	await(t, "the second stop", func() bool { return p.count("stop returned true") == 2 })

	// The client is probably still connected when this start arrives.
	p.ask(first, "stop", "stop returned")
	p.ask(first, "start", "started")
	p.holdStep()
	p.expectWholeSteps()
}

// A shutdown can overtake a slow start, and the process must then stay out of the election.
func checkStopBeforeStart(t *testing.T, c exampleClient) {
	command := c.subject(t, time.Hour)
	p := attended(t, "--ttl", "1h")
	p.application(0, slices.Concat([]string{"env", "UNSTARTED=yes"}, command)...)
	p.ask(0, "stop", "stop returned")
	p.ask(0, "start", "started")
	p.expectNoCandidate(0)
	p.apps[0].request("start")
	p.awaitWork(0)
}

// The exit would abort a job that started after the exit had begun to wait.
func checkStartDuringExit(t *testing.T, c exampleClient) {
	command := c.subject(t, time.Hour)
	p := attended(t, "--ttl", "1h")
	app := p.application(0, command...)
	release := p.holdStep()

	app.request("exit")
	p.awaitLine("leading false")
	time.Sleep(faultyClientDelay)
	release()

	app.expectStatus(0)
	if _, after, _ := strings.Cut(contentOf(p.work), "leading false"); strings.Contains(after, "leading true") {
		t.Errorf("got %q, want no job after the exit has started", p.steps())
	}
	if started, done := p.count("working"), p.count("done"); done != started {
		t.Errorf("%d of %d steps are done, want all", done, started)
	}
}

// The real sidecar sends no bad lines, so this check uses a mock. Each log message of the client fails.
func checkErrors(t *testing.T, c exampleClient) {
	command := c.subject(t, time.Hour)
	sidecar, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must.Succeed(t, err)
	defer func() { _ = sidecar.Close() }()
	p := &pair{t: t, work: filepath.Join(t.TempDir(), "work")}
	startWithBrokenLog(t, command, "SIDECAR="+sidecar.Addr().String(), "WORK="+p.work)

	respond := func(body string) *net.TCPConn {
		must.Succeed(t, sidecar.SetDeadline(time.Now().Add(testTimeout)))
		request, err := sidecar.AcceptTCP()
		must.Succeed(t, err)
		t.Cleanup(func() { _ = request.Close() })
		_, err = io.WriteString(request, "HTTP/1.0 200 OK\r\n\r\n"+body)
		must.Succeed(t, err)
		return request
	}
	lead := func(term int) string { return fmt.Sprintf("lead %d 99999999999.00 99999999999.00\n", term) }

	// A sidecar that is killed can leave half a line.
	for _, body := range []string{"unknown\nwords\n", "lead 1", "lead 1 99999999999 "} {
		must.Succeed(t, respond(body).CloseWrite())
	}

	hold := write(t, filepath.Dir(p.work), "work.hold", "", 0o600)
	request := respond(lead(2))
	p.awaitLine("holding")
	_, err = io.WriteString(request, "lead 1 soon\n\xff\n")
	must.Succeed(t, err)
	must.Succeed(t, request.SetReadDeadline(time.Now().Add(faultyClientDelay)))
	if _, err := io.ReadAll(request); !os.IsTimeout(err) {
		t.Errorf("the client disconnected during its step (%v), want it to wait", err)
	}
	must.Succeed(t, os.Remove(hold))
	_ = request.CloseWrite() // the client may have disconnected by now

	respond(lead(3))
	p.awaitWork(2)
	p.expectWholeSteps()
	if p.count("working in term 1") > 0 {
		t.Errorf("got %q, want no step after a bad line", p.steps())
	}
}

// startWithBrokenLog starts an application whose standard error has no reader, as when a log
// collector has died.
func startWithBrokenLog(t *testing.T, command []string, env ...string) {
	t.Helper()
	reader, log, err := os.Pipe()
	must.Succeed(t, err)
	must.Succeed(t, reader.Close())
	defer func() { _ = log.Close() }()
	cmd := exec.Command("sh", slices.Concat([]string{"-c", `exec "$@" >>"$WORK"`, "sh"}, command)...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = log
	app := startCommand(t, cmd)
	t.Cleanup(func() { app.signalAll(syscall.SIGKILL) })
}
