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

// switchboard is the source of a file that is added to each package. $MUTANT is the number of the
// enabled mutant. If $MUTANTS_MET is set, the number of each mutant whose code runs is appended to
// that file.
const switchboard = `package %s

import ("os"; "strconv"; "sync/atomic")

var enabledMutant, _ = strconv.Atoi(os.Getenv("MUTANT"))
var mutantsMet = os.Getenv("MUTANTS_MET")
var mutantMet [%d]atomic.Bool

func isMutant(n int) bool {
	if mutantsMet != "" && !mutantMet[n].Swap(true) {
		file, _ := os.OpenFile(mutantsMet, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		_, _ = file.WriteString(strconv.Itoa(n) + "\n")
		_ = file.Close()
	}
	return n == enabledMutant
}
`

// switched is a mutant that is compiled in and enabled at run time by its number, starting at 1.
type switched struct {
	place string // file and line
	name  string // stable when unrelated code changes
}

// withSwitches returns the source files of the packages in dirs, rewritten with a switch at each
// condition and statement.
func withSwitches(dirs []string) (files map[string]string, all []switched, err error) {
	files, packages := map[string]string{}, map[string]string{}
	for _, dir := range dirs {
		paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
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
			files[path], packages[dir] = s.changed(), tree.Name.Name
		}
	}
	for dir, name := range packages {
		files[filepath.Join(dir, "switchboard.go")] = fmt.Sprintf(switchboard, name, len(all)+1)
	}
	return files, all, nil
}

// source is a file that is being rewritten with switches.
type source struct {
	text          string
	set           *token.FileSet
	function      string // name of the function being visited
	all           *[]switched
	before, after map[int]string // text to insert, by the offset of a node's start and end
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

// spared matches statements that are never removed, because they only report something or because
// every test would hang without them.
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

// around wraps a node in a switch, nested inside any switches that already wrap it. In before and
// after, # stands for the mutant's number.
func (s *source) around(n ast.Node, before, after, what string) {
	start, end := s.set.Position(n.Pos()), s.set.Position(n.End())
	first, _, _ := strings.Cut(s.of(n), "\n")
	*s.all = append(*s.all, switched{fmt.Sprint(start.Filename, ":", start.Line), fmt.Sprintf("%s: `%s` %s", s.function, first, what)})
	number := strconv.Itoa(len(*s.all))
	s.before[start.Offset] += strings.ReplaceAll(before, "#", number)
	s.after[end.Offset] = strings.ReplaceAll(after, "#", number) + s.after[end.Offset]
}

func (s *source) changed() string {
	var out strings.Builder
	for i := range len(s.text) {
		out.WriteString(s.after[i] + s.before[i])
		out.WriteByte(s.text[i])
	}
	return out.String()
}
