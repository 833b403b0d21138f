//go:build unix

package repo

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// If the shell splits the checkout's path at the space, the first half names the neighbor.
func TestMakeBuildsAndCleansInAPathWithASpace(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skipf("not tested: %v", err)
	}
	t.Chdir(root)
	parent := t.TempDir()
	files := fstest.MapFS{
		"project/notes":                   {},
		"project copy/Makefile":           {Data: []byte(textOf(t, "Makefile"))},
		"project copy/cmd/leader/go.mod":  {Data: []byte("module leader")},
		"project copy/cmd/leader/main.go": {Data: []byte("package main; func main() {}")},
	}
	must.Succeed(t, os.CopyFS(parent, files))
	checkout := filepath.Join(parent, "project copy")

	must.Run(t, testenv.Tool("make", "-C", checkout, "build"))
	must.Run(t, exec.Command(filepath.Join(checkout, ".bin", "leader")))

	must.Run(t, testenv.Tool("make", "-C", checkout, "clean"))
	_, err := os.Stat(filepath.Join(checkout, ".bin"))
	must.Be(t, err, fs.ErrNotExist)
	for name := range files {
		if _, err := os.Stat(filepath.Join(parent, name)); err != nil {
			t.Errorf("after make clean: got %v, want the file to remain", err)
		}
	}
}

// The tests unpack the last release into .bin/, which today's gofmt may format differently.
func TestMakeLintIgnoresBin(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skipf("not tested: %v", err)
	}
	t.Chdir(root)
	checkout := t.TempDir()
	unformatted := &fstest.MapFile{Data: []byte("package  p")}
	must.Succeed(t, os.CopyFS(checkout, fstest.MapFS{
		"Makefile":                {Data: []byte(textOf(t, "Makefile"))},
		".bin/golangci-lint-none": {},
		".bin/released/old.go":    unformatted,
		"store/new.go":            unformatted,
	}))
	output, err := testenv.Tool("make", "-C", checkout, "lint", "GOLANGCI_LINT=none").CombinedOutput()
	if text := string(output); err == nil || !strings.Contains(text, "new.go") || strings.Contains(text, "old.go") {
		t.Errorf("got %v with the output\n%s\nwant a failure that names only new.go", err, text)
	}
}
