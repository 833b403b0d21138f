package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// A pm2 is a private PM2 daemon that runs one program.
type pm2 struct {
	t      *testing.T
	home   string
	env    []string
	daemon *process
}

// startPM2 starts program with the guide's command, beside the first sidecar of p.
func startPM2(p *pair, program string, flags []string) pm2 {
	t := p.t
	t.Helper()
	home, err := os.MkdirTemp("", "pm2") // t.TempDir can be too long for the path of a socket
	must.Succeed(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	write(t, home, "touch", "", 0o600) // without this file, the first start checks online for a new version
	m := pm2{t: t, home: home, env: []string{
		"PM2_HOME=" + home,
		"PM2_DISABLE_VERSION_CHECK=true",
		"PM2_DISCRETE_MODE=true",
		"SIDECAR=" + p.hosts[0],
		"WORK=" + p.work,
	}}
	args := strings.Fields(docexample.Block(t, sidecarGuide, "pm2 start"))[1:]
	args[slices.Index(args, "worker.mjs")] = program
	args = append(args, "--no-daemon", "--merge-logs", "--error", filepath.Join(home, "errors"))
	m.daemon = startProgram(t, "pm2", m.env, append(args, flags...)...)
	t.Cleanup(func() { m.command("delete", "all").status() }) // the program would outlive a killed daemon
	m.daemon.awaitOutput("Continue to stream logs")
	return m
}

func (m pm2) command(args ...string) *process {
	m.t.Helper()
	return startProgram(m.t, "pm2", m.env, args...)
}

// awaitError waits until the program's error log contains text.
func (m pm2) awaitError(text string) {
	m.t.Helper()
	await(m.t, "the error "+text, func() bool { return strings.Contains(contentOf(filepath.Join(m.home, "errors")), text) })
}

// inEachPM2Mode runs test with the flags of fork mode and of cluster mode.
func inEachPM2Mode(t *testing.T, test func(t *testing.T, flags []string)) {
	t.Parallel()
	needs(t, "pm2")
	for mode, flags := range map[string][]string{"fork": nil, "cluster": {"--instances", "2"}} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, flags)
		})
	}
}

// nodeWorker returns the path of the Node example with the given work. It writes its steps directly
// to $WORK, because PM2's logs lag behind and would not show the true order.
func nodeWorker(t *testing.T, work string) string {
	t.Helper()
	node := exampleClients["Node"]
	node.imports = `import { appendFileSync } from "node:fs";
console.log = (...words) => appendFileSync(process.env.WORK, words.join(" ") + "\n");
`
	return filepath.Join(node.install(t, work), node.file)
}

func TestApplicationsUnderPM2FinishTheirStep(t *testing.T) {
	testenv.SkipIfShort(t)
	inEachPM2Mode(t, func(t *testing.T, flags []string) {
		p := attended(t, "--ttl", "1h", "--grace", "1h")
		m := startPM2(p, nodeWorker(t, exampleClients["Node"].holds), flags)
		p.awaitWork(0)
		p.application(1)
		var stop *process
		p.duringStep(func(int) {
			stop = m.command("stop", "all")
			m.daemon.awaitOutput("Stopping app")
			time.Sleep(time.Second) // the step then outlasts PM2's default timeout of 1.6 s
		})
		stop.expectStatus(0)
		p.expectWholeSteps()
	})
}

// PM2 keeps a process alive after an unhandled rejection. In cluster mode, it also buffers the error
// while it writes an earlier line.
func TestApplicationsUnderPM2EndTheTermAfterAFailedStep(t *testing.T) {
	testenv.SkipIfShort(t)
	inEachPM2Mode(t, func(t *testing.T, flags []string) {
		p := attended(t, "--ttl", "1h", "--grace", "1h")
		m := startPM2(p, nodeWorker(t, `console.error("a warning"); throw new Error("the step failed");`), flags)
		first := p.awaitWork(0)
		p.awaitWork(first)
		m.awaitError("the step failed")
	})
}

func TestApplicationsUnderPM2CannotStartTheModule(t *testing.T) {
	testenv.SkipIfShort(t)
	inEachPM2Mode(t, func(t *testing.T, flags []string) {
		m := startPM2(attended(t), filepath.Join(clientsDir, "lead.mjs"), append(flags, "--no-autorestart"))
		m.awaitError("such as worker.mjs")
	})
}
