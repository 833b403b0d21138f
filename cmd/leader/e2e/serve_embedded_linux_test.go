package e2e

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// request sends a line to the input of an application of testdata/sidecar.
func (p *process) request(line string) {
	p.t.Helper()
	_, err := io.WriteString(p.stdin, line+"\n")
	must.Succeed(p.t, err)
}

// The first job of each application fails, and the application catches the error.
func TestApplicationsSurviveAFailedJob(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, name := range embeddable {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			command := exampleClients[name].embedded(t)
			p := attendedWithoutExpiry(t, command)
			leader, term := p.leader()
			p.awaitLine("caught the job's error")
			p.stepDown()
			p.awaitWork(term)
			p.apps[leader].signal(syscall.SIGTERM)
			p.apps[leader].expectStopped(command, syscall.SIGTERM)
		})
	}
}

// The child inherits a lease, and a running job whose thread the child does not have.
func TestApplicationsForkBesideAStep(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, name := range []string{"Python", "asyncio", "Ruby"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := attendedWithoutExpiry(t, exampleClients[name].embedded(t))
			leader, _ := p.leader()
			p.holdStep()
			began := time.Now()
			p.apps[leader].request("fork")
			p.awaitLine("child exited")
			if took := time.Since(began); took >= clientExitTimeout || p.count("child exited with 0") != 1 {
				t.Errorf("got %q after %v, want a child that exits with 0 without waiting for the step", p.steps(), took)
			}
		})
	}
}

// A preloading server such as Puma closes its connections before it forks, and opens them in each worker.
func TestApplicationsJoinInAWorkerAfterTheParentHasLeft(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, name := range []string{"Python", "asyncio", "Ruby"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := exampleClients[name]
			p := attended(t, "--ttl", "1h", "--grace", "0s")
			p.application(0, c.program, filepath.Join(c.install(t, c.work), "prefork"+filepath.Ext(c.file)))
			p.awaitWork(0)
		})
	}
}

func TestApplicationsInNodeFinishOpenRequests(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	command := exampleClients["Node"].embedded(t)
	address := servertest.FreeAddress()
	_, port, _ := net.SplitHostPort(address)
	p := attended(t, "--ttl", "1h")
	app := p.application(0, append(command, port)...)
	p.awaitLine("listening")
	p.awaitWork(0)
	status := make(chan string, 1)
	go func() {
		client := &http.Client{Timeout: testTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
		response, err := client.Get("http://" + address)
		if err != nil {
			status <- err.Error()
			return
		}
		_ = response.Body.Close()
		status <- response.Status
	}()
	p.awaitLine("got a request")
	app.signal(syscall.SIGTERM)
	if got := <-status; got != "200 OK" {
		t.Errorf("the open request got %q, want 200 OK", got)
	}
	app.expectStatus(0)
}

// gunicorn returns a command that serves an application of testdata/sidecar/web.py.
func gunicorn(t *testing.T, application string, flags ...string) []string {
	t.Helper()
	needsToSucceed(t, "python3-apscheduler", debianPython, "-c", "import apscheduler")
	return gunicornFor(t, exampleClients["Python"], append(flags, "web:"+application)...)
}

// gunicornFor returns a command that runs gunicorn on a copy of the client. A worker that ignores
// SIGTERM outlasts the test.
func gunicornFor(t *testing.T, c exampleClient, args ...string) []string {
	t.Helper()
	needs(t, "gunicorn")
	command := []string{"gunicorn", "--chdir", c.install(t, c.holds), "--graceful-timeout", "3600", "--timeout", "3600"}
	return slices.Concat(command, args)
}

// The guide's remedy is a health check that tests when the work's loop last ran.
func TestApplicationsWithADeadThreadAreReplacedByTheCheck(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	address := servertest.FreeAddress()
	dying := gunicorn(t, "with_thread(True)", "--bind", address)
	p := attended(t, "--ttl", "1h", "--grace", "1h")
	p.sidecars[0].terminate()
	p.flags = append(p.flags, "--check", "http://"+address, "--watchdog", "3s")
	p.sidecar(0)
	p.application(0, dying...)
	term := p.awaitWork(0)
	p.application(1)
	p.awaitWork(term)
	p.sidecars[0].awaitLog("stuck: the work missed its progress deadline")
}
