// Package compatibility tests that programs written for an earlier release still work: what it
// exported is there as it was, and the command line takes the same flags.
package compatibility

import (
	"flag"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/released"
)

// compare is set by make test-rest. make test would have to compile every store's client once more.
var compare = flag.Bool("compare", false, "compare with earlier releases, which takes minutes the first time")

func skipUnlessCompared(t *testing.T) {
	t.Helper()
	if !*compare {
		t.Skip("go test ./internal/proof/compatibility -count=1 -args -compare")
	}
}

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

// exempt is what callers don't miss: what a release has exported for the project itself, methods that an
// interface may get by its documents, and a package that had only tests.
var exempt = regexp.MustCompile(`register\.(Rule|Read|Acquire|Follow|Release|Renew|Steer):|contract\.Store\.\w+: added|/postgresstore/fencetest: removed`)

func TestWhatWasExportedIsAsItWas(t *testing.T) {
	skipUnlessCompared(t)
	for _, release := range released.All {
		tree, today := released.Tree(t, release.Commit), released.Tree(t, released.Today)
		name, newName := released.Run(t, tree, "go", "list", "-m"), released.Run(t, today, "go", "list", "-m") // see make module
		script, err := os.ReadFile(filepath.Join(tree, "scripts", "release.sh"))
		must.Succeed(t, err)
		published := regexp.MustCompile(`(?m)^published='(.*) cmd/leader'`).FindSubmatch(script)
		for _, module := range append(strings.Fields(string(published[1])), ".") {
			t.Run(release.Commit+"/"+module, func(t *testing.T) {
				exported := filepath.Join(t.TempDir(), "exported")
				released.Run(t, filepath.Join(tree, module), "go", "run", apidiff, "-m", "-w", exported, path.Join(name, module))
				said := released.Run(t, filepath.Join(today, module), "go", "run", apidiff, "-m", "-incompatible", exported, path.Join(newName, module))
				for change := range strings.SplitSeq(said, "\n") {
					_, types, changed := strings.Cut(change, ": changed from ")
					was, is, _ := strings.Cut(types, " to ")
					if isRenamed := changed && strings.ReplaceAll(was, name, newName) == is; !isRenamed && change != "" && !exempt.MatchString(change) {
						t.Error(change)
					}
				}
			})
		}
	}
}
