package e2e

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// uvicorn returns the command that serves service.py in dir on a free port.
func uvicorn(t *testing.T, dir string) []string {
	t.Helper()
	needs(t, "uvicorn")
	return []string{"uvicorn", "--app-dir", dir, "--port", "0", "--no-access-log", "service:app"}
}

// stopDuringStep sends SIGTERM to the leader's application during a step, and asks its sidecar to step
// down once the application has printed the given line. The sidecar then releases the lease as soon as
// the client disconnects. It returns the application.
func (p *pair) stopDuringStep(line string) *process {
	p.t.Helper()
	return p.apps[p.duringStep(func(i int) {
		p.apps[i].signal(syscall.SIGTERM)
		p.awaitLine(line)
		p.stepDown()
		await(p.t, "the end of the term", func() bool { return p.termOf(i) == 0 })
	})]
}

// Each of the workers holds /lead open, and the sidecar serves one at a time.
func TestApplicationsUnderUvicornHaveOneActiveWorker(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	docexample.MustBeIn(t, filepath.Join(clientsDir, "service.py"), docexample.Block(t, sidecarGuide, "import asyncio"))
	c := exampleClients["asyncio"]
	command := c.standalone(t, c.holds+`    print("worker", os.getpid(), flush=True)`+"\n")
	p := attended(t, "--ttl", "1h", "--grace", "1h")
	addresses := [2]string{servertest.FreeAddress(), servertest.FreeAddress()}
	for i, address := range addresses {
		port := regexp.MustCompile(`\d+$`).FindString(address)
		p.application(i, append(command, "--workers", "3", "--port", port)...)
		p.sidecars[i].awaitLog("request is queued")
	}

	p.duringStep(func(i int) {
		awaitStatus(t, "http://"+addresses[i], http.StatusNotFound) // the example has no routes
		p.stepDown()
	})
	stopped := p.duringStep(func(i int) { p.apps[i].signal(syscall.SIGTERM) })
	p.apps[stopped].expectStatus(0)
	p.expectWholeSteps()

	// Only another worker of the same server is left to take over.
	await(t, "the remaining sidecar to lead", func() bool { return p.termOf(1-stopped) > 0 })
	term := p.termOf(1 - stopped)
	p.awaitLine("done in term " + strconv.FormatInt(term, 10))
	workers := regexp.MustCompile(`worker (\d+)\n`).FindAllStringSubmatch(contentOf(p.work), -1)
	pid, err := strconv.Atoi(workers[len(workers)-1][1])
	must.Succeed(t, err)
	must.Succeed(t, syscall.Kill(pid, syscall.SIGKILL))
	p.awaitWork(term)
	p.expectNoOverlap(false)
}

// The task's step awaits a thread, which a cancellation would leave running. When asyncio.run cancels
// all tasks, the step swallows the cancellation, and the application must exit nevertheless.
func TestApplicationsInAsyncioFinishACanceledStep(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, canceled := range []string{"task", "all"} {
		t.Run(canceled, func(t *testing.T) {
			t.Parallel()
			c := exampleClients["asyncio"]
			p := attendedWithoutExpiry(t, append(c.command(t, c.install(t, c.work), "canceled.py"), canceled))
			p.stopDuringStep("canceling").expectStatus(0)
			p.expectWholeSteps()
		})
	}
}

func TestApplicationsInAsyncioKeepTheLeaseWhileAStepBlocksTheLoop(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	c := exampleClients["asyncio"]
	c.imports = "import time\n"
	p := attendedWithoutExpiry(t, c.standalone(t, exampleClients["Python"].holds))
	p.duringStep(func(int) { p.stepDown() })
	p.expectWholeSteps()
}

// The callback blocks the loop between the call of if_leading_async and the start of its job.
func TestApplicationsInAsyncioStartNoJobAfterABlockedLoop(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	command := exampleClients["asyncio"].script(t, `
import asyncio, lead, time

async def step(term: str) -> None:
    print("working in term", term, flush=True)

def block() -> None:
    print("blocked", flush=True)
    while lead.if_leading(lambda term: None):
        time.sleep(0.01)

async def main() -> None:
    lead.start()
    while not await lead.if_leading_async(step):
        await asyncio.sleep(0.01)
    asyncio.get_running_loop().call_soon(block)
    print("the call returned", await lead.if_leading_async(step), flush=True)

asyncio.run(main())
`)
	p := attended(t, "--ttl", "1h")
	app := p.application(0, command...)
	p.awaitLine("blocked")
	p.sidecars[0].signal(syscall.SIGTERM)
	p.sidecars[0].expectStatus(0)
	app.expectStatus(0)
	if p.count("working") != 1 || p.count("the call returned False") != 1 {
		t.Errorf("got %q, want no step after the blocked loop", p.steps())
	}
}
