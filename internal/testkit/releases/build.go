package releases

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// Today is the commit name that stands for the working tree.
const Today = ""

// Tree returns a directory with all files of a commit. The directory is kept in .bin so that later
// runs hit the Go build cache. Its module path can differ from today's, so build programs in it only
// with [Build] or [BuildAgainst].
func Tree(t testing.TB, commit string) string {
	t.Helper()
	// Ask go for the root instead of git, because a source archive has no .git directory.
	root := Run(t, "", "go", "list", "-m", "-f", "{{.Dir}}", "example.com/leaderelection")
	if commit == Today {
		return root
	}
	tree := filepath.Join(root, ".bin", "released", commit)
	if _, err := os.Stat(tree); err == nil {
		return tree
	} else if !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if err := testenv.Tool("git", "-C", root, "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Fatalf("git's history lacks the release %s: use a clone, and run git fetch --unshallow if it is shallow", commit)
	}
	must.Succeed(t, os.MkdirAll(filepath.Dir(tree), 0o755))
	unpacked, err := os.MkdirTemp(filepath.Dir(tree), "unpacking-") //nolint:usetesting // it is renamed to become the tree
	must.Succeed(t, err)
	defer func() { _ = os.RemoveAll(unpacked) }()
	archive := unpacked + ".tar"
	defer func() { _ = os.Remove(archive) }()
	Run(t, root, "git", "archive", "--output", archive, commit)
	Run(t, unpacked, "tar", "-xf", archive)
	if err := os.Rename(unpacked, tree); err != nil && !errors.Is(err, fs.ErrExist) { // another package's test may have won the race
		if _, missing := os.Stat(tree); missing != nil {
			t.Fatal(err)
		}
	}
	return tree
}

// Build builds a program from a commit and returns its path. It runs go with args and -o in the
// given folder of the commit's tree. A release's binary is kept in its tree to avoid relinking.
func Build(t testing.TB, commit, folder string, args ...string) string {
	t.Helper()
	dir := filepath.Join(Tree(t, commit), folder)
	program := filepath.Join(dir, "program")
	if commit == Today {
		program = filepath.Join(t.TempDir(), "program")
	}
	args = append([]string{args[0], "-o", program}, args[1:]...)
	building.Lock()
	defer building.Unlock()
	Run(t, dir, "go", args...)
	return program
}

// Leader builds the release's leader command and returns its path.
func (r Release) Leader(t testing.TB) string {
	t.Helper()
	return Build(t, r.Commit, "cmd/leader", "build", ".")
}

// BuildAgainst builds a program from the given source files and the library of a commit, and
// returns its path. It uses the module of the command, which requires the clients of all stores.
func BuildAgainst(t testing.TB, commit string, files ...string) string {
	t.Helper()
	// "make module" renames the module, but an earlier release keeps its old module path. The
	// imports of the source files are therefore rewritten to that path.
	module := func(commit string) string { return Run(t, Tree(t, commit), "go", "list", "-m") }
	imports := strings.NewReplacer(module(Today), module(commit))
	dir := t.TempDir()
	copies := make([]string, len(files))
	for i, file := range files {
		source, err := os.ReadFile(file)
		must.Succeed(t, err)
		copies[i] = filepath.Join(dir, filepath.Base(file))
		must.Succeed(t, os.WriteFile(copies[i], []byte(imports.Replace(string(source))), 0o600))
	}
	program := filepath.Join(dir, "program")
	Run(t, filepath.Join(Tree(t, commit), "cmd/leader"), "go", append([]string{"build", "-o", program}, copies...)...)
	return program
}

// building keeps parallel tests from writing the same program at once.
var building sync.Mutex

// Run runs a tool such as go or git in folder and returns its output.
func Run(t testing.TB, folder, name string, args ...string) string {
	t.Helper()
	command := testenv.Tool(name, args...)
	command.Dir = folder
	return strings.TrimSpace(string(must.Run(t, command)))
}
