package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// compile is set by make test-rest, which has already compiled the clients of all stores.
var compile = flag.Bool("compile", false, "check that the listed mutants compile")

// A mutant that does not compile tests nothing. Building all of them takes hours, so this test only
// checks the types of each mutant's package.
func TestEveryListedMutantCompiles(t *testing.T) {
	if !*compile {
		t.Skip("go test ./internal/testkit/mutants -count=1 -args -compile")
	}
	t.Chdir("../../..")
	all, err := listed(".")
	must.Succeed(t, err)
	byDir := map[string][]mutant{}
	for _, m := range all {
		if path.Ext(m.file) == ".go" {
			dir := path.Dir(m.file)
			byDir[dir] = append(byDir[dir], m)
		}
	}
	for dir, mutants := range byDir {
		p := loadPackage(t, dir)
		for _, m := range mutants {
			text, err := m.changed(".")
			must.Succeed(t, err)
			if err := p.checkWith(path.Base(m.file), text); err != nil {
				t.Errorf("mutant %q does not compile: %v", m.name, err)
			}
		}
	}
}

// parsedPackage is a package whose imports are compiled.
type parsedPackage struct {
	positions *token.FileSet
	files     map[string]*ast.File // by base name
	imports   types.Importer
}

func loadPackage(t *testing.T, dir string) parsedPackage {
	// The command's module has the versions of the clients that the other tests have compiled.
	list := testenv.Tool("go", "list", "-export", "-deps", "-json=ImportPath,Export,GoFiles", path.Join("example.com/leaderelection", dir))
	list.Dir = "cmd/leader"
	if dir == "rueidisstore" { // the command does not use it
		list.Dir = dir
	}
	var last struct { // go list prints a package after its dependencies
		ImportPath, Export string
		GoFiles            []string
	}
	exports := map[string]string{}
	for output := json.NewDecoder(bytes.NewReader(must.Run(t, list))); output.More(); {
		must.Succeed(t, output.Decode(&last))
		exports[last.ImportPath] = last.Export
	}
	p := parsedPackage{positions: token.NewFileSet(), files: map[string]*ast.File{}}
	p.imports = importer.ForCompiler(p.positions, "gc", func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) })
	for _, name := range last.GoFiles {
		file, err := parser.ParseFile(p.positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		must.Succeed(t, err)
		p.files[name] = file
	}
	return p
}

// checkWith returns the first error in the package if the named file has the given text.
func (p parsedPackage) checkWith(name, text string) error {
	changed, err := parser.ParseFile(p.positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	files := maps.Clone(p.files)
	files[name] = changed
	config := types.Config{Importer: p.imports}
	_, err = config.Check("mutant", p.positions, slices.Collect(maps.Values(files)), nil)
	return err
}
