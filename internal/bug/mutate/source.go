package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/dev/lint"
)

var safetyRule = regexp.MustCompile(`^([NVR]\d+|C1|G[5-9])$`)

// A file is a parsed Go file.
type file struct {
	path string
	text string
	ast  *ast.File
}

// source returns the text between two positions. Each file has its own token.FileSet, whose positions begin at 1.
func (f *file) source(from, to token.Pos) string { return f.text[from-1 : to-1] }

// A function is a declared function or method, including the function literals in it.
type function struct {
	*ast.FuncDecl
	file *file
}

func (f function) name() string {
	if f.Recv == nil {
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}

// text returns the source of the function and its doc comment.
func (f function) text() string { return f.Doc.Text() + f.file.source(f.Pos(), f.End()) }

// functions returns the functions of the package in dir, either of its test files or of the others.
func functions(dir string, tests bool) (list []function, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") != tests {
			continue
		}
		f := &file{path: filepath.Join(dir, e.Name())}
		text, err := os.ReadFile(f.path)
		if err != nil {
			return nil, err
		}
		f.text = string(text)
		if f.ast, err = parser.ParseFile(token.NewFileSet(), f.path, text, parser.ParseComments|parser.SkipObjectResolution); err != nil {
			return nil, err
		}
		for _, d := range f.ast.Decls {
			if d, ok := d.(*ast.FuncDecl); ok && d.Body != nil {
				list = append(list, function{d, f})
			}
		}
	}
	return list, nil
}

// A mutation replaces the value of one condition by a constant.
type mutation struct {
	name     string // such as "pbft/core Core.votePrepare: c.over"
	pkg      string
	safety   bool // the condition is part of a safety rule
	number   int  // the value of the switch, which changes with the source
	constant bool
	file     *file
	expr     ast.Expr
}

// mutations returns all mutations of the packages, whose directories are relative to root, in the order of the source.
func mutations(root string, packages []string) (list []*mutation, err error) {
	for _, pkg := range packages {
		all, err := functions(filepath.Join(root, pkg), false)
		if err != nil {
			return nil, err
		}
		count := map[string]int{}
		for _, f := range all {
			safety := f.keepsSafety()
			conditions(f.Body, func(e ast.Expr, constant bool) {
				name := fmt.Sprintf("%s %s: %s", pkg, f.name(), types.ExprString(ast.Unparen(e)))
				count[name]++
				if count[name] > 1 {
					name += fmt.Sprint(" #", count[name])
				}
				list = append(list, &mutation{name, pkg, safety, len(list) + 1, constant, f.file, e})
			})
		}
	}
	return list, nil
}

// conditions calls yield for each condition in a function's body, with the constant that removes it.
func conditions(body *ast.BlockStmt, yield func(e ast.Expr, constant bool)) {
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.IfStmt:
			if constant := !leaves(n.Body); !removedWithOperands(n.Cond, constant) {
				yield(n.Cond, constant)
			}
		case *ast.BinaryExpr:
			for _, e := range []ast.Expr{n.X, n.Y} {
				if constant := n.Op == token.LAND; (constant || n.Op == token.LOR) && !removedWithOperands(e, constant) {
					yield(e, constant)
				}
			}
		}
		return true
	})
}

// removedWithOperands reports whether replacing e by the constant would remove several operands at once, each of which
// has its own mutation.
func removedWithOperands(e ast.Expr, constant bool) bool {
	b, ok := ast.Unparen(e).(*ast.BinaryExpr)
	return ok && (b.Op == token.LAND && constant || b.Op == token.LOR && !constant)
}

// leaves reports whether a block ends with return, break, continue, goto or panic.
func leaves(b *ast.BlockStmt) bool {
	if len(b.List) == 0 {
		return false
	}
	switch s := b.List[len(b.List)-1].(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		return true
	case *ast.ExprStmt:
		call, ok := s.X.(*ast.CallExpr)
		return ok && types.ExprString(call.Fun) == "panic"
	}
	return false
}

// keepsSafety reports whether a function cites a safety rule. A function that cites no rule at all goes with the
// majority of the citations in its file.
func (f function) keepsSafety() bool {
	if rules := lint.Cited(f.text()); len(rules) > 0 {
		return slices.ContainsFunc(rules, safetyRule.MatchString)
	}
	rules := lint.Cited(f.file.text)
	return len(rules) > 2*len(slices.DeleteFunc(rules, safetyRule.MatchString))
}

// instrument returns the text of each file, by path, with its mutations behind the switch. Lines keep their numbers.
func instrument(list []*mutation) map[string]string {
	type insertion struct {
		at   token.Pos
		text string
	}
	insertions := map[*file][]insertion{}
	outerFirst := slices.SortedStableFunc(slices.Values(list), func(a, b *mutation) int { return cmp.Compare(b.expr.End(), a.expr.End()) })
	for _, m := range outerFirst {
		insertions[m.file] = append(insertions[m.file],
			insertion{m.expr.Pos(), fmt.Sprintf(" _removed.Or(%d, %t, ", m.number, m.constant)}, insertion{m.expr.End(), ")"})
	}
	texts := map[string]string{}
	for f, all := range insertions {
		all = append(all, insertion{f.ast.Name.End(), `; import _removed "` + switchPackage + `"`})
		slices.SortStableFunc(all, func(a, b insertion) int { return cmp.Compare(a.at, b.at) })
		var text strings.Builder
		from := token.Pos(1)
		for _, i := range all {
			text.WriteString(f.source(from, i.at) + i.text)
			from = i.at
		}
		texts[f.path] = text.String() + f.text[from-1:]
	}
	return texts
}
