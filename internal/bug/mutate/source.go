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
	"slices"
	"strings"
)

// A file is a parsed Go file.
type file struct {
	name string // without the directory
	path string
	text string
	ast  *ast.File
}

// source returns the text between two positions. Each file has its own token.FileSet, whose positions begin at 1.
func (f *file) source(from, to token.Pos) string { return f.text[from-1 : to-1] }

// A function is a declared function or method, including the function literals in it.
type function struct {
	*ast.FuncDecl
	pkg  string // the directory of the package
	file *file
}

func (f function) name() string {
	if f.Recv == nil {
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}

// fullName returns the package and the name, as in "pbft/core Core.adopt".
func (f function) fullName() string { return f.pkg + " " + f.name() }

// text returns the source of the function and its doc comment.
func (f function) text() string { return f.Doc.Text() + f.file.source(f.Pos(), f.End()) }

// functions returns the functions of a package, either of its test files or of the others.
func functions(root, pkg string, tests bool) (list []function, err error) {
	dir := filepath.Join(root, pkg)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") != tests {
			continue
		}
		f := &file{name: e.Name(), path: filepath.Join(dir, e.Name())}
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
				list = append(list, function{d, pkg, f})
			}
		}
	}
	return list, nil
}

// A mutation replaces the value of one condition by a constant.
type mutation struct {
	name     string // such as "pbft/core Core.votePrepare: c.over"
	pkg      string
	safety   bool   // the function is in the set
	reason   string // why the mutation may survive
	number   int    // the value of the switch, which a campaign assigns
	constant bool
	file     *file
	expr     ast.Expr
	verdict  verdict
}

// mutations returns all mutations of the functions, in the order of the source.
func mutations(all []function, s set) (list []*mutation) {
	count := map[string]int{}
	for _, f := range all {
		safety := s.has(f)
		conditions(f.Body, func(e ast.Expr, constant bool) {
			name := f.fullName() + ": " + types.ExprString(ast.Unparen(e))
			count[name]++
			if count[name] > 1 {
				name += fmt.Sprint(" #", count[name])
			}
			list = append(list, &mutation{name: name, pkg: f.pkg, safety: safety, constant: constant, file: f.file, expr: e})
		})
	}
	return list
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
