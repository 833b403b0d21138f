//go:build unix

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/testenv"
)

const (
	jobsGuide       = "../../../docs/guides/jobs.md"
	migrationsGuide = "../../../docs/guides/migrations.md"
)

func TestJobsGuideProgramFinishesItsRunAndHandsOver(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	dir := t.TempDir()
	launch := buildJobProgram(t, jobsGuide, dir)
	first := launch()
	await(t, "a second run in the same process", func() bool { return strings.Count(first.stderr.String(), "writing") >= 2 })
	second := launch()
	first.signal(syscall.SIGINT)
	first.expectStatus(0)
	second.awaitLog("job finished")
	second.signal(syscall.SIGINT)
	second.expectStatus(0)

	logged := first.stderr.String() + second.stderr.String()
	for _, name := range regexp.MustCompile(`invoice-\S+`).FindAllString(logged, -1) {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil || strings.Count(logged, name) != 1 {
			t.Errorf("%s: got %d starts and the error %v, want one start and a file", name, strings.Count(logged, name), err)
		}
	}
	expectJobSample(t, logged, docexample.Block(t, jobsGuide, "2026/"))
}

func TestMigrationsGuideProgramHandsOver(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	dir := t.TempDir()
	launch := buildJobProgram(t, migrationsGuide, dir)
	first := launch()
	first.awaitLog("creating")
	second := launch()
	second.awaitLog("following")
	if logged := second.stderr.String(); strings.Contains(logged, "creating") {
		t.Errorf("the second instance is migrating too, want it to wait:\n%s", logged)
	}
	first.signal(syscall.SIGINT)
	first.expectStatus(1)
	second.awaitLog("serving")
	expectIn(t, second.stderr.String(), "creating tables/invoices")

	third := launch()
	third.awaitLog("serving")
	if logged := third.stderr.String(); strings.Contains(logged, "creating") {
		t.Errorf("a later instance migrated again, want it only to serve:\n%s", logged)
	}
	expectJobSample(t, first.stderr.String()+second.stderr.String(), docexample.Block(t, migrationsGuide, "2026/"))
	expectIn(t, callOn("file://"+dir+"/elections", "list").stdout, "NO LEADER")
}

func TestJobsGuideShowsTheStatusOfAJob(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	once(t, url, "--id", "vm-eae3a0ed", "--due", farFromNow(), "--", "true").expectStatus(0)
	expectJobSample(t, callOn(url, "status", "--key", "invoices").stdout, docexample.Block(t, jobsGuide, "last run "))
}

// longLeaseConfig keeps a stall of the machine from ending a term.
const longLeaseConfig = `
func longLeaseConfig(name string) *leaderelection.Config {
	config := leaderelection.NewConfig(name)
	config.LockTTL = time.Minute
	return config
}
`

// buildJobProgram builds the program of a guide, and returns a function that starts it in dir.
func buildJobProgram(t *testing.T, guide, dir string) (launch func() *process) {
	t.Helper()
	code := strings.Replace(docexample.Block(t, guide, "package main"), "leaderelection.NewConfig(", "longLeaseConfig(", 1)
	program := docexample.Build(t, code+longLeaseConfig)
	return func() *process {
		cmd := exec.Command(program)
		cmd.Dir = dir
		return startCommand(t, cmd)
	}
}

// expectJobSample checks that output has each line of a guide's sample, apart from the words that
// contain a digit, the values of log attributes, and the width of columns.
func expectJobSample(t *testing.T, output, sample string) {
	t.Helper()
	variable := regexp.MustCompile(`=\S+|[^\s=]*\d\S*| +`)
	general := variable.ReplaceAllString(output, "#")
	for line := range strings.Lines(sample) {
		if !strings.Contains(general, variable.ReplaceAllString(line, "#")) {
			t.Errorf("got\n%s\nwant a line like the guide's %q", output, line)
		}
	}
}
