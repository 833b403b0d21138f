//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
)

// emptyOutputWarning is part of the warning about a skip that leaves standard output without data.
const emptyOutputWarning = "standard output may be empty, partial or repeated"

// onceWith is like once, but a shell applies the redirection. With ">&2", both streams have one pipe,
// as under cron.
func onceWith(t *testing.T, redirection, url string, args ...string) *process {
	t.Helper()
	args = append([]string{"-c", `exec "$0" once "$@" ` + redirection, os.Args[0]}, args...)
	return startProgram(t, "sh", []string{"LEADER_STORE=" + url}, args...)
}

func TestOutputOnFailureKeepsRedirectedData(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	for name, test := range map[string]struct {
		redirection string // of standard output, to FILE
		warnsAtSkip bool
		afterSkip   string // the content of FILE
	}{
		"a file":        {redirection: ">FILE", warnsAtSkip: true},
		"a pipeline":    {redirection: "| cat >FILE", warnsAtSkip: true},
		"appending":     {redirection: ">>FILE", afterSkip: "data\n"},
		"hidden errors": {redirection: "2>/dev/null | cat >FILE"}, // only the file shows the result
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "backup")
			redirection := strings.Replace(test.redirection, "FILE", "'"+file+"'", 1)
			backUp := func() (mail string) {
				p := onceWith(t, redirection, url, "--key", name, "--output-on-failure", "--per", "1h",
					"--", "sh", "-c", "echo data; echo note >&2")
				p.expectStatus(0)
				return p.logWithoutStalls()
			}

			if mail := backUp(); mail != "" || contentOf(file) != "data\n" {
				t.Errorf("after the run, got the mail %q and the file %q, want no mail and the data", mail, contentOf(file))
			}
			if mail := backUp(); strings.Contains(mail, emptyOutputWarning) != test.warnsAtSkip {
				t.Errorf("after the skip, got the mail %q, want a warning: %t", mail, test.warnsAtSkip)
			}
			if got := contentOf(file); got != test.afterSkip {
				t.Errorf("after the skip, got the file %q, want %q", got, test.afterSkip)
			}
		})
	}
}

func TestOutputOnFailureShowsOnlyWhatItHasHeldBack(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	fail := func(redirection, key string) *process {
		return onceWith(t, redirection, url, "--key", key, "--output-on-failure", "--per", "1h",
			"--", "sh", "-c", "echo data; echo note >&2; exit 3")
	}
	fail("", "piped").expect(3, "data\n", "note\n")
	fail(">/dev/null", "discarded").expect(3, "", "data\nnote\n")
}

func TestEveryKindOfSkipWarnsAboutEmptyOutput(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	skip := func(flag string) *process {
		return once(t, url, "--output-on-failure", "--per", "1h", flag, "--", "true")
	}
	once(t, url, "--output-on-failure", "--per", "1h", "--not-here", "75", "--", "sh", "-c", "exit 75").expect(75, "", emptyOutputWarning)

	first := once(t, url, "--per", "1h", "--ttl", "1m", "--", "sh", "-c", "echo ready; cat; exit 3")
	first.awaitOutput("ready")
	skip("--no-wait").expect(0, "", emptyOutputWarning)

	_ = first.stdin.Close()
	first.expectStatus(3)
	skip("--quiet").expect(exit.RunFailed, "", emptyOutputWarning)
}

func TestRepeatWarnsAboutTheOutputOfTheInterruptedAttempt(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	const script = `echo attempt; [ -e "$0" ] || { : >"$0"; echo waiting; exec sleep 60; }`
	p := onceWith(t, "</dev/null", url, "--key", "backup", "--output-on-failure", "--per", "1h", "--ttl", "1m", "--retry", "100ms",
		"--", "sh", "-c", script, filepath.Join(t.TempDir(), "started"))
	p.awaitOutput("waiting")

	ask(t, url, 0, "pause", "--key", "backup")
	ask(t, url, 0, "resume", "--key", "backup")

	p.expect(0, "attempt\nwaiting\nattempt\n", emptyOutputWarning)
}
