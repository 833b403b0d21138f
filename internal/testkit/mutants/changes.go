package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// span is a range of byte offsets in a file.
type span struct{ start, end int }

var wholeFile = span{0, math.MaxInt}

func (s span) overlaps(other span) bool { return s.start < other.end && other.start < s.end }

// changes describes how the working tree differs from a commit. Paths use slashes.
type changes struct {
	// spans holds, for each Go source file, the declarations that are new or whose code has
	// changed. Any other changed file has a single span, which covers the whole file.
	spans map[string][]span
	// oldLists is the text that the changed lists of mutants (the files in listsDir) had at the
	// commit.
	oldLists string
}

// changesSince compares the working tree, including untracked files, with the last commit that it
// has in common with since. Later commits on that branch therefore do not count as changes.
func changesSince(since string) (*changes, error) {
	base, err := git("merge-base", "--end-of-options", since, "HEAD")
	if err != nil {
		return nil, fmt.Errorf("cannot compare with %q: %w", since, err)
	}
	base = strings.TrimSpace(base)
	before, beforeErr := git("diff", "-z", "--name-only", "--no-renames", "--diff-filter=a", base, "--")
	after, afterErr := git("diff", "-z", "--name-only", "--no-renames", "--diff-filter=d", base, "--")
	untracked, untrackedErr := git("ls-files", "-z", "--others", "--exclude-standard")
	if err := errors.Join(beforeErr, afterErr, untrackedErr); err != nil {
		return nil, err
	}

	c, old := &changes{spans: map[string][]span{}}, map[string]bool{}
	for _, file := range namesIn(before) {
		if !isSource(file) && path.Dir(file) != listsDir {
			continue
		}
		text, err := git("show", base+":"+file)
		if err != nil {
			return nil, err
		}
		if !isSource(file) {
			c.oldLists += text
			continue
		}
		for _, d := range declarations(file, text) {
			old[d.code] = true
		}
	}
	for _, file := range namesIn(after + untracked) {
		if !isSource(file) {
			c.spans[file] = []span{wholeFile}
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, d := range declarations(file, string(text)) {
			if !old[d.code] {
				c.spans[file] = append(c.spans[file], d.span)
			}
		}
	}
	return c, nil
}

// touch reports whether the changes include a part of s in file.
func (c *changes) touch(file string, s span) bool {
	return slices.ContainsFunc(c.spans[filepath.ToSlash(file)], s.overlaps)
}

// declaration is a top-level declaration, such as a function.
type declaration struct {
	span
	// code is the directory and the tokens, so that a declaration stays the same if only its comments
	// change, or if it moves to another file of its package.
	code string
}

// declarations returns the declarations of a Go file. It ignores syntax errors, which the build
// reports.
func declarations(file, text string) (all []declaration) {
	set := token.NewFileSet()
	tree, _ := parser.ParseFile(set, file, text, parser.SkipObjectResolution)
	for _, d := range tree.Decls {
		s := spanOf(set, d)
		all = append(all, declaration{s, path.Dir(file) + " " + tokensOf(text[s.start:s.end])})
	}
	return all
}

func spanOf(set *token.FileSet, n ast.Node) span {
	file := set.File(n.Pos())
	return span{file.Offset(n.Pos()), file.Offset(n.End())}
}

func tokensOf(code string) string {
	var tokens strings.Builder
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(code)), []byte(code), nil, 0)
	for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
		fmt.Fprint(&tokens, kind, " ", literal, " ")
	}
	return tokens.String()
}

func isSource(file string) bool {
	return strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go")
}

// namesIn splits the output of a git command with the flag -z.
func namesIn(output string) []string {
	return strings.FieldsFunc(output, func(r rune) bool { return r == 0 })
}

func git(args ...string) (string, error) { return outputOf("git", args...) }
