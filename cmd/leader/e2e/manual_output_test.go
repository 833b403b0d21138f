//go:build unix

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
)

// varyingOutput lists the parts of a report that differ between runs and machines.
var varyingOutput = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{pattern: regexp.MustCompile(` +`), replacement: " "},
	{pattern: regexp.MustCompile(`(?m)^(host|program) .*`), replacement: "$1 NAME"},
	{pattern: regexp.MustCompile(`(?m)^\d+ [ab] \S+`), replacement: "TERM LEADER HOST"},
	{pattern: regexp.MustCompile(`[^\s"]*@[^\s"]+`), replacement: "USER"},
	{pattern: regexp.MustCompile(`(\d[\d.]*(µs|ms|s|m))+`), replacement: "DURATION"},
	{pattern: regexp.MustCompile(`\d+`), replacement: "0"},
}

func withoutVaryingOutput(report string) string {
	for _, varying := range varyingOutput {
		report = varying.pattern.ReplaceAllString(report, varying.replacement)
	}
	return strings.TrimSpace(report)
}

func TestManualShowsRealOutput(t *testing.T) {
	t.Parallel()
	url := "file://" + t.TempDir()
	expectSample := func(command, page, prefix string) {
		t.Helper()
		want := docexample.Block(t, "../../../docs/"+page, prefix)
		eventually.Success(t, "the output that "+page+" shows", func() error {
			got := callOn(url, command, "--key", "demo").stdout
			got = strings.ReplaceAll(got, " --store …", "") // the manual sets LEADER_STORE instead
			if command == "doctor" {                        // the manual omits the checks, which depend on the store
				got, _, _ = strings.Cut(got, "\n\n")
			}
			if withoutVaryingOutput(got) != withoutVaryingOutput(want) {
				return fmt.Errorf("leader %s printed:\n%s\nwant the lines of:\n%s", command, got, want)
			}
			return nil
		})
	}
	join := func(id string) *process {
		args := strings.Fields("--key demo --ttl 1m --id " + id) // a stall must not add a term
		return startRun(t, url, append(args, readLineCommand...)...)
	}

	join("a").awaitLog("leading")
	join("b").awaitFollowing()
	expectSample("status", "getting-started.md", "election  ")

	ask(t, url, 0, "step-down", "--key", "demo")
	expectSample("history", "getting-started.md", "TERM  ")

	ask(t, url, 0, "pause", "--key", "demo")
	expectSample("doctor", "operations/runbook.md", "demo: paused")
}
