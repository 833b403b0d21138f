package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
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

func mutantOperand[T any](n int, operand, other T) T {
	if isMutant(n) {
		return other
	}
	return operand
}
`

// switched is a mutant that is compiled in and enabled at run time by its number.
type switched struct {
	file          string
	line          int
	span          span
	name          string // unique, and stable when unrelated code changes
	before, after string // the code that wraps the span, in which # stands for the number
	source        *source
}

func (m switched) place() string { return fmt.Sprint(m.file, ":", m.line) }

// findSwitched returns a mutant for each condition and statement of the packages in dirs. In the
// packages that operandsSwept names, it also returns one for each operand of max and min.
func findSwitched(dirs []string) (all []switched, err error) {
	for _, dir := range dirs {
		paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
		for _, path := range paths {
			if !isSource(path) {
				continue
			}
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			s := &source{text: string(text), set: token.NewFileSet()}
			tree, err := parser.ParseFile(s.set, path, text, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			s.pkg = tree.Name.Name
			ast.Inspect(tree, s.visit)
			all = append(all, s.mutants...)
		}
	}
	numberEqualNames(all)
	return all, nil
}

// numberEqualNames appends "(1 of 2)" and so on to names that occur more than once. A line of
// harmless.txt, which names the mutants that may survive, therefore matches only one mutant. The
// line stops matching if a new mutant gets the same name, because the names are then numbered
// differently.
func numberEqualNames(all []switched) {
	indexes := map[string][]int{}
	for i, m := range all {
		indexes[m.name] = append(indexes[m.name], i)
	}
	for _, equal := range indexes {
		for n, i := range equal {
			if len(equal) > 1 {
				all[i].name += fmt.Sprintf(" (%d of %d)", n+1, len(equal))
			}
		}
	}
}

// withSwitches returns the files that contain the mutants, rewritten with a switch for each. The
// mutants are numbered from 1, and must be in the order of findSwitched, in which a switch precedes
// those that are nested inside it. Other files are omitted, so that they come from the build cache.
func withSwitches(mutants []switched) (files map[string]string) {
	files = map[string]string{}
	for _, first := range mutants {
		if files[first.file] != "" {
			continue
		}
		before, after := map[int]string{}, map[int]string{}
		for i, m := range mutants {
			if m.file == first.file {
				number := strconv.Itoa(i + 1)
				before[m.span.start] += strings.ReplaceAll(m.before, "#", number)
				after[m.span.end] = strings.ReplaceAll(m.after, "#", number) + after[m.span.end]
			}
		}
		var out strings.Builder
		for i := range len(first.source.text) {
			out.WriteString(after[i] + before[i])
			out.WriteByte(first.source.text[i])
		}
		files[first.file] = out.String()
		files[filepath.Join(filepath.Dir(first.file), "switchboard.go")] = fmt.Sprintf(switchboard, first.source.pkg, len(mutants)+1)
	}
	return files
}

// source is a file that is being searched for mutants.
type source struct {
	text, pkg string
	set       *token.FileSet
	function  string // name of the function being visited
	mutants   []switched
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
	case *ast.CallExpr:
		s.removeOperands(n)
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

// removeOperands adds a mutant for each operand of max or min. Replacing an operand with another one
// has the same result as removing it. That evaluates the other operand twice, so operands must have
// no side effects.
func (s *source) removeOperands(call *ast.CallExpr) {
	name := s.of(call.Fun)
	isMaxOrMin := name == "max" || name == "min"
	if !isMaxOrMin || !slices.Contains(operandsSwept, s.pkg) {
		return
	}
	for i, operand := range call.Args {
		other := call.Args[(i+1)%len(call.Args)]
		s.around(operand, "mutantOperand(#, ", ", "+s.of(other)+")", "is removed from "+name)
	}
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

// around adds the mutant that wraps a node in before and after.
func (s *source) around(n ast.Node, before, after, what string) {
	start := s.set.Position(n.Pos())
	first, _, _ := strings.Cut(s.of(n), "\n")
	name := fmt.Sprintf("%s: `%s` %s", s.function, first, what)
	s.mutants = append(s.mutants, switched{start.Filename, start.Line, spanOf(s.set, n), name, before, after, s})
}
