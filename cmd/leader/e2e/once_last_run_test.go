//go:build unix

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// startLastRunScript runs the script of the jobs guide for the job "invoices". The shell code in
// setup runs first.
func startLastRunScript(t *testing.T, url, setup string) *process {
	t.Helper()
	servertest.Program(t, "jq", "apt-get install jq")
	dir := t.TempDir()
	must.Succeed(t, os.Symlink(os.Args[0], filepath.Join(dir, "leader")))
	cmd := exec.Command("sh", "-c", setup+"\n"+docexample.Block(t, jobsGuide, "#!/bin/sh\n# Usage"), "last-run.sh", "invoices")
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "LEADER_STORE="+url)
	return startCommand(t, cmd)
}

func TestLastRunScriptSucceedsOnlyAfterTheDueRun(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	schedule := time.Now().Add(-12 * time.Hour).Format("4 15 * * *")
	run := func(script string) *process {
		return once(t, url, "--ttl", "1m", "--grace", "1s", "--retry-failed", "--schedule", schedule, "--", "sh", "-c", script)
	}
	expectNoSuccess := func() {
		t.Helper()
		startLastRunScript(t, url, "").expect(1, "false\n")
	}
	expectNoSuccess() // the job is unknown

	hanging := run("trap '' TERM; echo working; read line")
	hanging.awaitOutput("working")
	expectNoSuccess()
	hanging.signal(syscall.SIGTERM)
	hanging.status()
	expectNoSuccess()

	run("exit 3").expectStatus(3)
	expectNoSuccess()

	for _, machine := range []*process{run("true"), run("true")} {
		machine.expectStatus(0)
	}
	startLastRunScript(t, url, "").expect(0, "true\n")
}

func TestLastRunScriptDoesNotCountAnEarlierSuccess(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	first := startScheduler(t, url, "invoices", "-ttl=1m", "-every=5s")
	first.awaitLog("job finished")
	first.stop()
	time.Sleep(time.Until(statusOf(t, url, "invoices").NextDue()))
	ask(t, url, 0, "status", "--key", "invoices") // the missed run is not overdue yet
	startLastRunScript(t, url, "").expect(1, "false\n")

	second := startScheduler(t, url, "invoices", "-ttl=1m", "-every=5s", at(first.due()), "-job=fail-at-shutdown")
	second.awaitOutput("started")
	startLastRunScript(t, url, "").expect(1, "false\n")
}

// Cron can start the script in the same second as the job.
func TestLastRunScriptComparesFractionsOfASecond(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const status = `{"job": {"failed": false}, "nextRun": {"due": "2027-01-01T02:00:00Z"}, "at": "2027-01-01T02:00:00.5Z"}`
	startLastRunScript(t, "", "leader() { echo '"+status+"'; }").expect(1, "false\n")
}

func TestLastRunScriptNeedsASchedule(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	once(t, url, "--ttl", "1m", "--per", "12h", "--", "true").expectStatus(0)
	startLastRunScript(t, url, "").expect(1, "false\n")
}

func TestLastRunScriptReportsAnUnavailableStore(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	startLastRunScript(t, "redis://"+servertest.FreeAddress(), "").expect(125, "")
}
