package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// goTool matches a call that runs the go tool, such as Tool("go", "build").
var goTool = regexp.MustCompile(`"go",\s+"(build|install|run|test|vet)"`)

// make module renames the imports in a test's source text, but an earlier release keeps its module
// path. A test that builds such text in a release's tree therefore passes only until the rename.
func TestOnlyPackageReleasesBuildsInATreeOfARelease(t *testing.T) {
	t.Chdir(root)
	checked := 0
	for _, file := range goFiles(t) {
		switch path.Dir(file) {
		case "internal/testkit/repo":
			continue
		case "internal/testkit/compatibility": // reads the module path of each tree
			continue
		}
		code := textOf(t, file)
		if !strings.Contains(code, "releases.Tree(") {
			continue
		}
		checked++
		if goTool.MatchString(code) {
			t.Errorf("%s uses releases.Tree and runs the go tool, want releases.Build or releases.BuildAgainst", file)
		}
	}
	if checked == 0 {
		t.Error("found no file that uses releases.Tree, want at least one")
	}
}

// A message describes the product that prints it. What earlier releases did belongs in the changelog.
func TestNoMessageNamesARelease(t *testing.T) {
	t.Chdir(root)
	release := regexp.MustCompile(`\bv0\.\d+\.\d+`)
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "internal/testkit/") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		must.Succeed(t, err)
		for node := range ast.Preorder(parsed) {
			if literal, ok := node.(*ast.BasicLit); ok && release.MatchString(literal.Value) {
				t.Errorf("%s: got the text %s, want no release in it", file, literal.Value)
			}
		}
	}
}
