package leaderelection_test

import (
	"go/build"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/proof/must"
)

// Users inherit what the root package imports, so that is the standard library alone,
// and packages of ours that do the same.
func TestRootPackageImportsTheStandardLibraryOnly(t *testing.T) {
	const module = "example.com/leaderelection"
	directories := []string{"."}
	for i := 0; i < len(directories); i++ {
		pkg, err := build.ImportDir(directories[i], 0)
		must.Succeed(t, err)
		for _, imported := range pkg.Imports {
			first, _, _ := strings.Cut(imported, "/")
			own, isOurs := strings.CutPrefix(imported, module+"/")
			switch {
			case isOurs && !slices.Contains(directories, path.Clean(own)):
				directories = append(directories, path.Clean(own))
			case !isOurs && strings.Contains(first, "."):
				t.Errorf("%s imports %s", directories[i], imported)
			}
		}
	}
	if len(directories) < 3 {
		t.Errorf("looked at %v only: is this still the root package?", directories)
	}
}

// Whoever tidies up what only tests need must not change what users run.
func TestWhatShipsNeedsNothingOfTheTests(t *testing.T) {
	tests := regexp.MustCompile(`_test\.go$|^(internal/proof|bench|deploy|scripts)/`)
	shipped := sources(t, func(path string) bool { return !tests.MatchString(path) })
	imported := all(shipped, `(?m)^\s+(?:\w+ )?"example.com/leaderelection/([\w/]+)"$`)
	if len(imported) < 20 {
		t.Errorf("it imports %q only", imported)
	}
	for _, own := range imported {
		if strings.HasPrefix(own, "internal/proof/") {
			t.Errorf("it imports %s", own)
		}
	}
}
