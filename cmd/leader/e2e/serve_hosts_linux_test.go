package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests run the clients in Debian's servers and frameworks, which start and stop an application
// several times while their process stays.

// debianPython is the Python for which apt installs libraries.
const debianPython = "/usr/bin/python3"

// installForHost is like install, and adds the programs of testdata/sidecar/hosts.
func (c exampleClient) installForHost(t *testing.T) (dir string) {
	t.Helper()
	dir = c.install(t, c.holds)
	must.Succeed(t, os.CopyFS(dir, os.DirFS("testdata/sidecar/hosts")))
	return dir
}

// debianJars returns the paths of Java libraries that the named package installs.
func debianJars(t *testing.T, debianPackage string, names ...string) (jars []string) {
	t.Helper()
	for _, name := range names {
		jar := "/usr/share/java/" + name + ".jar"
		needsToSucceed(t, debianPackage, "test", "-e", jar)
		jars = append(jars, jar)
	}
	return jars
}

// spring returns the command that runs a Java program with Spring.
func spring(t *testing.T, file string) []string {
	t.Helper()
	jars := debianJars(t, "libspring-context-java",
		"spring3-aop", "spring3-beans", "spring3-context", "spring3-core", "spring3-expression", "commons-logging")
	return java(t, exampleClients["Java"].installForHost(t), file, jars...)
}

// Spring's shutdown hook runs beside the client's, and would interrupt the step.
func TestSidecarClientsInSpringFinishTheirJob(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	docexample.MustBeIn(t, filepath.Join(clientsDir, "Reports.java"), docexample.Block(t, sidecarGuide, "import org.springframework"))
	command := spring(t, "Reports.java")
	p := attendedWithoutExpiry(t, command)
	p.duringStep(func(int) { p.stepDown() })
	stopped := p.duringStep(func(i int) { p.apps[i].signal(syscall.SIGTERM) })
	p.apps[stopped].expectStopped(command, syscall.SIGTERM)
	p.expectWholeSteps()
}

func TestSidecarClientsInSpringLeadOnlyWhileTheirContextIsOpen(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	command := spring(t, "Contexts.java")
	p := attended(t, "--ttl", "1h", "--grace", "0s")
	p.application(0, command...)
	do := func(command, want string) {
		t.Helper()
		if got := p.ask(0, command, "finished "); got != want {
			t.Fatalf("%s: finished %s, want %s", command, got, want)
		}
	}

	do("open with a failing bean", "with an error")
	p.expectNoCandidate(0)
	do("open", "normally")
	p.awaitWork(0)
	do("open and close a child", "normally")
	p.holdStep()()
	do("close", "normally")
	p.expectNoCandidate(0)
	do("open with a failing listener", "with an error")
	p.expectNoCandidate(0)
	do("fail and close", "with an error")
	p.expectNoCandidate(0)

	term := latestTerm(p.steps())
	do("open", "normally")
	p.awaitWork(term)
}

func TestSidecarClientsInTomcatSurviveAReloadAndAnUndeploy(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	jars := slices.Concat(
		debianJars(t, "libtomcat10-embed-java", "tomcat10-embed-core"),
		debianJars(t, "libtomcat10-java", "tomcat10-annotations-api"),
	)
	dir := exampleClients["Java"].installForHost(t)
	webapp := t.TempDir()
	write(t, webapp, "WEB-INF/web.xml", `<web-app xmlns="https://jakarta.ee/xml/ns/jakartaee" version="6.0" metadata-complete="true">
  <listener><listener-class>Jobs</listener-class></listener>
</web-app>`, 0o600)
	compileJava(t, dir, "Jobs.java", filepath.Join(webapp, "WEB-INF/classes"), jars)
	p := attended(t, "--ttl", "1h", "--grace", "0s")
	tomcat := p.application(0, append(java(t, dir, "Server.java", jars...), t.TempDir(), webapp)...)
	duringStep := func(command string) {
		t.Helper()
		release := p.holdStep()
		p.ask(0, command, "stopping")
		time.Sleep(faultyClientDelay)
		release()
	}

	term := p.awaitWork(0)
	duringStep("reload")
	term = p.awaitWork(term)
	p.application(1)
	duringStep("undeploy")
	p.awaitWork(term)
	p.expectWholeSteps()

	// Tomcat is still running, and neither a thread nor a shutdown hook keeps the old classes.
	await(t, "Tomcat to free the application", func() bool { return p.ask(0, "find leaks", "leaks ") == "0" })
	if log := tomcat.stderr.String(); strings.Contains(log, "NoClassDefFoundError") {
		t.Errorf("got the log %q, want the client's thread to end without an error", log)
	}
}

func TestSidecarClientsUnderUvicornWorkInASecondLifespan(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needsToSucceed(t, "uvicorn and python3-starlette", debianPython, "-c", "import starlette, uvicorn")
	program := filepath.Join(exampleClients["asyncio"].installForHost(t), "lifespans.py")
	p := attended(t, "--ttl", "1h", "--grace", "0s")
	app := p.application(0, debianPython, program)

	release := p.holdStep()
	app.request("restart")
	app.awaitLog("Waiting for application shutdown")
	release()
	p.awaitLine("restarting")

	p.holdStep()
	p.expectWholeSteps()
}

// A reload starts new workers, while the old leader finishes its step.
func TestSidecarClientsUnderGunicornFinishTheirStepAtAReload(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, server := range map[string]func(t *testing.T) []string{
		"APScheduler": func(t *testing.T) []string { return gunicorn(t, "with_scheduler()") },
		"thread":      func(t *testing.T) []string { return gunicorn(t, "with_thread(False)") },
		"uvicorn": func(t *testing.T) []string {
			needsToSucceed(t, "uvicorn and python3-starlette", debianPython, "-c", "import starlette, uvicorn")
			return gunicornFor(t, exampleClients["asyncio"], "--preload", "--worker-class", "uvicorn.workers.UvicornWorker", "service:app")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			command := append(server(t), "--workers", "2", "--bind", "127.0.0.1:0")
			p := attended(t, "--ttl", "1h", "--grace", "1h")
			p.application(0, command...)
			term := p.awaitWork(0)
			release := p.holdStep()
			p.apps[0].signal(syscall.SIGHUP)
			await(t, "new workers", func() bool { return strings.Count(p.apps[0].stderr.String(), "Booting worker") >= 4 })
			time.Sleep(faultyClientDelay)
			release()
			p.awaitWork(term)

			p.application(1, command...)
			p.duringStep(func(int) { p.stepDown() })
			p.apps[p.duringStep(func(i int) { p.apps[i].signal(syscall.SIGTERM) })].expectStatus(0)
			p.expectWholeSteps()
		})
	}
}

// A library cancels a future that the step awaits, as when a connection closes.
func TestSidecarClientsUnderUvicornSurviveAStrayCancellation(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needsToSucceed(t, "uvicorn and python3-starlette", debianPython, "-c", "import starlette, uvicorn")
	command := exampleClients["asyncio"].standalone(t, `
    reply = asyncio.create_task(asyncio.sleep(1))
    reply.cancel()
    await reply
`)
	p := attended(t, "--ttl", "1h")
	app := p.application(0, command...)
	await(t, "a step after the canceled one", func() bool { return p.count("working") > 1 })
	app.awaitLog("the step failed")
}
