package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// switchboard is added to each package. $MUTANT is the number of the one that is awake. $MUTANTS_MET is a file
// that gets the numbers of those whose code is executed.
const switchboard = `package %s

import ("os"; "strconv"; "sync/atomic")

var mutantAwake, _ = strconv.Atoi(os.Getenv("MUTANT"))
var mutantsMet = os.Getenv("MUTANTS_MET")
var mutantMet [%d]atomic.Bool

func isMutant(n int) bool {
	if mutantsMet != "" && !mutantMet[n].Swap(true) {
		file, _ := os.OpenFile(mutantsMet, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		_, _ = file.WriteString(strconv.Itoa(n) + "\n")
		_ = file.Close()
	}
	return n == mutantAwake
}
`

// switched is a mutant that sleeps in the code until its number is called. The first has number 1.
type switched struct {
	place string // file and line
	name  string // which stays the same while other code changes
}

// withSwitches returns the files of packages as they are with a switch at each condition and statement.
func withSwitches(folders []string) (files map[string]string, all []switched, err error) {
	files, packages := map[string]string{}, map[string]string{}
	for _, folder := range folders {
		paths, _ := filepath.Glob(filepath.Join(folder, "*.go")) // the pattern is valid
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, nil, err
			}
			s := source{text: string(text), set: token.NewFileSet(), all: &all, before: map[int]string{}, after: map[int]string{}}
			tree, err := parser.ParseFile(s.set, path, text, parser.SkipObjectResolution)
			if err != nil {
				return nil, nil, err
			}
			ast.Inspect(tree, s.visit)
			files[path], packages[folder] = s.changed(), tree.Name.Name
		}
	}
	for folder, name := range packages {
		files[filepath.Join(folder, "switchboard.go")] = fmt.Sprintf(switchboard, name, len(all)+1)
	}
	return files, all, nil
}

// source is a file that gets its switches.
type source struct {
	text          string
	set           *token.FileSet
	function      string // that is being visited
	all           *[]switched
	before, after map[int]string // what is put in, by the offset of the node's beginning and of its end
}

func (s *source) visit(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.FuncDecl:
		s.function = n.Name.Name
	case *ast.IfStmt:
		s.negate(n.Cond)
	case *ast.SwitchStmt:
		for _, clause := range n.Body.List {
			for _, condition := range clause.(*ast.CaseClause).List {
				if n.Tag == nil {
					s.around(condition, "((", ") && !isMutant(#))", "is never true")
				}
			}
		}
	case *ast.BinaryExpr:
		for _, operand := range []ast.Expr{n.X, n.Y} {
			if n.Op == token.LAND {
				s.around(operand, "((", ") || isMutant(#))", "is always true")
			}
			if n.Op == token.LOR {
				s.around(operand, "((", ") && !isMutant(#))", "is never true")
			}
		}
	case *ast.BlockStmt:
		s.leaveOut(n.List)
	case *ast.CaseClause:
		s.leaveOut(n.Body)
	case *ast.CommClause:
		s.leaveOut(n.Body)
	}
	return true
}

func (s *source) negate(condition ast.Expr) {
	s.around(condition, "((", ") != isMutant(#))", "is the opposite")
}

// spared are statements that only tell of something, or that all would hang without.
var spared = regexp.MustCompile(`^(\w+\.)*(log|observe|Lock|Unlock)\(|^close\(|^panic\(|^_ = `)

func (s *source) leaveOut(statements []ast.Stmt) {
	for _, statement := range statements {
		switch n := statement.(type) {
		case *ast.ExprStmt, *ast.IncDecStmt:
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				continue
			}
		default:
			continue
		}
		if !spared.MatchString(s.of(statement)) {
			s.around(statement, "if !isMutant(#) { ", " }", "is left out")
		}
	}
}

func (s *source) of(n ast.Node) string {
	return s.text[s.set.Position(n.Pos()).Offset:s.set.Position(n.End()).Offset]
}

// around puts a switch around a node, inside of those that are there. # stands for its number.
func (s *source) around(n ast.Node, before, after, what string) {
	begins, ends := s.set.Position(n.Pos()), s.set.Position(n.End())
	first, _, _ := strings.Cut(s.of(n), "\n")
	*s.all = append(*s.all, switched{fmt.Sprint(begins.Filename, ":", begins.Line), fmt.Sprintf("%s: `%s` %s", s.function, first, what)})
	number := strconv.Itoa(len(*s.all))
	s.before[begins.Offset] += strings.ReplaceAll(before, "#", number)
	s.after[ends.Offset] = strings.ReplaceAll(after, "#", number) + s.after[ends.Offset]
}

func (s *source) changed() string {
	var out strings.Builder
	for i := range len(s.text) {
		out.WriteString(s.after[i] + s.before[i])
		out.WriteByte(s.text[i])
	}
	return out.String()
}
