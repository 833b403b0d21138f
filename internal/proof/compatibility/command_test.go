package compatibility

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/released"
)

// option is a flag, as a manual page has it.
type option struct {
	short, value string
	bare         bool // it can do without a value
}

// Scripts go on to work: a command or a flag may be hidden, but is still taken, and what is left
// out means what it did.
func TestCommandLinesAreTaken(t *testing.T) {
	skipUnlessCompared(t)
	leader := released.Build(t, released.Today, "cmd/leader", "build", ".")
	now := manual(t, leader)
	for _, release := range released.All {
		then := manual(t, released.Build(t, release.Commit, "cmd/leader", "build", "."))
		then["leader"]["version"] = option{"v", "false", true} // which cobra leaves out of the manual
		for command, options := range then {
			for name, was := range options {
				is, shown := now[command][name]
				if !shown {
					args := strings.Fields(command)[1:]
					args = append(args, "--"+name+"="+was.value)
					if was.short != "" {
						args = append(args, "-"+was.short+"="+was.value)
					}
					if said, err := exec.Command(leader, append(args, "--help")...).CombinedOutput(); err != nil {
						t.Errorf("%s: %s --%s: %s", release.Commit, command, name, said)
					}
					continue
				}
				if was.short == "" {
					is.short = ""
				}
				is.bare = is.bare && was.bare
				if is != was {
					t.Errorf("%s: %s --%s was %+v, and is %+v", release.Commit, command, name, was, is)
				}
			}
		}
	}
}

// manual returns the flags of each command.
func manual(t *testing.T, leader string) map[string]map[string]option {
	t.Helper()
	folder := t.TempDir()
	if said, err := exec.Command(leader, "man", folder).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	pages, err := os.ReadDir(folder)
	must.Succeed(t, err)
	synopsis := regexp.MustCompile(`\.SH SYNOPSIS\n\\fB(leader(?: [a-z][a-z-]*)*)`)
	flags := regexp.MustCompile(`(?m)^\\fB(?:-(\w)\\fP, \\fB)?--([\w-]+)\\fP(?:\[="?(.*?)"?\]|="?(.*?)"?)$`)
	commands := map[string]map[string]option{}
	for _, page := range pages {
		text, err := os.ReadFile(filepath.Join(folder, page.Name()))
		must.Succeed(t, err)
		options := map[string]option{}
		for _, flag := range flags.FindAllStringSubmatch(string(text), -1) {
			options[flag[2]] = option{flag[1], flag[3] + flag[4], flag[3] != ""}
		}
		command := synopsis.FindStringSubmatch(string(text))
		if command == nil || options["help"].short != "h" {
			t.Fatalf("%s isn't understood:\n%s", page.Name(), text)
		}
		commands[command[1]] = options
	}
	return commands
}
