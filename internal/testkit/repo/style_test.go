package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// A reader takes the header of an if or switch for a test, and the mutation tests never remove a
// statement from it. A header may therefore declare variables, but not assign or call for effect.
func TestNoHeaderHidesAWrite(t *testing.T) {
	t.Chdir(root)
	files := token.NewFileSet()
	for _, path := range goFiles(t) {
		tree, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		must.Succeed(t, err)
		for node := range ast.Preorder(tree) {
			if statement := headerStatement(node); statement != nil && !isDeclaration(statement) {
				t.Errorf("%s: the header of an if or switch has a statement that is not a declaration, want it on its own line", files.Position(statement.Pos()))
			}
		}
	}
}

// headerStatement returns the statement that precedes the condition of an if or switch, or nil.
func headerStatement(node ast.Node) ast.Stmt {
	switch n := node.(type) {
	case *ast.IfStmt:
		return n.Init
	case *ast.SwitchStmt:
		return n.Init
	case *ast.TypeSwitchStmt:
		return n.Init
	}
	return nil
}

func isDeclaration(statement ast.Stmt) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	return ok && assignment.Tok == token.DEFINE
}
