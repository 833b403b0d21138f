package compatibility

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/releases"
)

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

// exempt matches the methods that contract.Store is documented to gain, which cannot break callers.
var exempt = regexp.MustCompile(`contract\.Store\.\w+: added`)

func TestExportedAPIIsUnchanged(t *testing.T) {
	skipUnlessCompared(t)
	t.Parallel()
	script, err := os.ReadFile(filepath.Join(releases.Tree(t, releases.Last.Commit), "scripts", "release.sh"))
	must.Succeed(t, err)
	published := regexp.MustCompile(`(?m)^published='(.*) cmd/leader'`).FindSubmatch(script)
	renames := listedRenames(readChangelog(t), releases.Last.Version)
	for _, module := range append(strings.Fields(string(published[1])), ".") {
		t.Run(module, func(t *testing.T) {
			t.Parallel()
			if _, err := os.Stat(filepath.Join(releases.Tree(t, releases.Today), module, "go.mod")); err != nil {
				expectUpgradeStep(t, "module "+module+": removed", module)
				return
			}
			today, newRoot := exportAPI(t, releases.Today, module)
			old, oldRoot := exportAPI(t, releases.Last.Commit, module)
			output := releases.Run(t, "", "go", "run", apidiff, "-m", "-incompatible", old, today)
			for change := range strings.SplitSeq(output, "\n") {
				was, is, changed := strings.Cut(change, " to ")
				if changed { // the old types are under the module's old path
					change = strings.ReplaceAll(was, oldRoot, newRoot) + " to " + is
				}
				if change != "" && !isListedRename(change, renames) && !exempt.MatchString(change) {
					expectUpgradeStep(t, change, changedName(change, path.Join(newRoot, module)))
				}
			}
		})
	}
}

// changedName returns the name in a line of apidiff's output as a program spells it, such as
// "register.Store.Read". apidiff omits the package for names in the root of the module.
func changedName(change, module string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(change, "- "), ": ")
	name, _, _ = strings.Cut(name, ", method set of ")
	name = strings.NewReplacer("(*", "", ")", "").Replace(name)
	if strings.Contains(name, "/") {
		return path.Base(name)
	}
	return path.Base(module) + "." + name
}

func TestChangedName(t *testing.T) {
	for change, want := range map[string]string{
		"- ./register.Rule: removed":                               "register.Rule",
		"- ./fence/redisfence.(*Fence).Do: removed":                "redisfence.Fence.Do",
		"- (*Election).Lead: changed from func(a/b.C) to func()":   "leaderelection.Election.Lead",
		"- ./register.(*Store).Read, method set of *Pool: removed": "register.Store.Read",
		"- package example.com/leaderelection/crontab: removed":    "crontab",
	} {
		if got := changedName(change, "example.com/leaderelection"); got != want {
			t.Errorf("%q: got the name %q, want %q", change, got, want)
		}
	}
}

// exportAPI writes the API of a module at a commit to a file. It also returns the path of the root
// module at that commit, which make module may have changed since.
func exportAPI(t *testing.T, commit, module string) (file, root string) {
	t.Helper()
	tree := releases.Tree(t, commit)
	file, root = filepath.Join(t.TempDir(), "api"), releases.Run(t, tree, "go", "list", "-m")
	releases.Run(t, filepath.Join(tree, module), "go", "run", apidiff, "-m", "-w", file, path.Join(root, module))
	return file, root
}
