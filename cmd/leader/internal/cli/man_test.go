//go:build unix

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"example.com/leaderelection/internal/testkit/must"
)

func TestHelpOfRunAndOnceStartsWithAShortIntroduction(t *testing.T) {
	for command, page := range map[string]string{"run": "docs/guides/run.md", "once": "docs/guides/jobs.md"} {
		intro, _, found := strings.Cut(helpOf(t, command), "\nUsage:\n")
		if !found {
			t.Fatalf("leader %s --help has no usage section", command)
		}
		lines := strings.Split(intro, "\n")
		if len(lines) > 20 {
			t.Errorf("leader %s --help has %d lines before the usage, want at most 20", command, len(lines))
		}
		for _, line := range lines {
			if utf8.RuneCountInString(line) > 80 {
				t.Errorf("leader %s --help: this line is wider than 80 columns: %s", command, line)
			}
		}
		paragraphs := strings.Split(strings.TrimSpace(intro), "\n\n")
		if last := paragraphs[len(paragraphs)-1]; !strings.Contains(last, "man leader-"+command) || !strings.Contains(last, page) {
			t.Errorf("the introduction of leader %s ends with %q, want it to refer to man leader-%[1]s and %[3]s", command, last, page)
		}
	}
}

func TestManualHasTheDetailsThatHelpOmits(t *testing.T) {
	dir := t.TempDir()
	must.Succeed(t, writeManual(New().Command, dir))
	for command, sections := range map[string]map[string]string{
		"run": {
			"WHEN THE TERM ENDS":        "frozen with SIGSTOP",
			"WHEN COMMAND EXITS":        "killed 2 seconds later",
			"DETECTING A STUCK COMMAND": "systemd-notify WATCHDOG=1",
			"CLEANING UP AFTER COMMAND": "docs/guides/address.md",
			"INPUT AND OUTPUT":          "in a pipeline",
			"ENVIRONMENT":               "LEADER_ID",
			"SIGNALS":                   "SIGWINCH",
			"EXIT STATUS":               "128+n",
		},
		"once": {
			"SCHEDULES":                             "on the UTC hour",
			"WAITING":                               "three times --ttl",
			"WHEN THE JOB IS DONE":                  "leader once ... && next",
			"PROCESSES THAT THE JOB LEAVES RUNNING": "a mail program",
			"SIGNALS AND ENVIRONMENT":               "leader-run(1)",
			"EXIT STATUS":                           "128+n",
		},
	} {
		page, err := os.ReadFile(filepath.Join(dir, "leader-"+command+".1"))
		must.Succeed(t, err)
		help := helpOf(t, command)
		for heading, detail := range sections {
			_, section, _ := strings.Cut(string(page), "\n.SH "+heading+"\n")
			section, _, _ = strings.Cut(section, "\n.SH ")
			if !strings.Contains(strings.Join(strings.Fields(section), " "), detail) {
				t.Errorf("section %s of leader-%s.1 is %q, want it to contain %q", heading, command, section, detail)
			}
			if strings.Contains(strings.Join(strings.Fields(help), " "), detail) {
				t.Errorf("leader %s --help contains %q, want it only in the manual", command, detail)
			}
		}
	}
}
