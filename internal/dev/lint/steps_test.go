package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The rule: each step has its own line. The header of an if or a switch may begin with an assignment whose result it
// then tests, as in "if err := f(); err != nil". Any other statement is easily overlooked there.

// header returns the initial statement of an if or a switch, and what the if or switch tests.
func header(n ast.Node) (first ast.Stmt, tested []ast.Node) {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init, []ast.Node{n.Cond}
	case *ast.TypeSwitchStmt:
		return n.Init, []ast.Node{n.Assign}
	case *ast.SwitchStmt:
		if n.Tag != nil {
			tested = append(tested, n.Tag)
		}
		for _, clause := range n.Body.List {
			for _, value := range clause.(*ast.CaseClause).List {
				tested = append(tested, value)
			}
		}
		return n.Init, tested
	}
	return nil, nil
}

// feeds reports whether a statement is a plain assignment to something that occurs in tested.
func feeds(first ast.Stmt, tested []ast.Node) bool {
	assignment, ok := first.(*ast.AssignStmt)
	if !ok || assignment.Tok != token.ASSIGN && assignment.Tok != token.DEFINE {
		return false
	}
	var targets []string
	for _, target := range assignment.Lhs {
		targets = append(targets, types.ExprString(target))
	}
	for _, test := range tested {
		for n := range ast.Preorder(test) {
			if e, ok := n.(ast.Expr); ok && slices.Contains(targets, types.ExprString(e)) {
				return true
			}
		}
	}
	return false
}

func checkSteps(f *file) (found []finding) {
	for n := range ast.Preorder(f.ast) {
		if first, tested := header(n); first != nil && !feeds(first, tested) {
			found = append(found, at(first, "the header hides a separate step: move it to its own line"))
		}
	}
	return found
}

func TestSteps(t *testing.T) {
	for _, f := range tree(t) {
		if f.ast == nil {
			f = plant(t, f.path, string(f.src)) // this also parses the files of nested modules
		}
		if f.ast != nil && !f.generated {
			report(t, checkSteps(f))
		}
	}
}

func TestStepsNotice(t *testing.T) {
	for statement, hidden := range map[string]int{
		"if ok {}":                            0,
		"if err := f(); err != nil {}":        0,
		"if x.n, err = f(); x.n > 0 {}":       0,
		"switch n := f(); { case n > 0: }":    0,
		"switch m := f(); m.(type) {}":        0,
		"if f(); ok {}":                       1,
		"if x.age = nil; x.key == key {}":     1,
		"if n := f(); ok { g(n) }":            1,
		"if n++; n > 3 {}":                    1,
		"if n += 2; n > 3 {}":                 1,
		"if a {} else if f(); b {}":           1,
		"switch n := f(); k { case 1: g(n) }": 1,
		"switch f(); m.(type) {}":             1,
	} {
		f := plant(t, "a.go", "package a\nfunc _() { "+statement+" }")
		assert.Len(t, checkSteps(f), hidden, statement)
	}
}
