package doctable_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const root = "../../../"

// source is the code of a package, without its tests.
type source struct {
	t        *testing.T
	files    *token.FileSet
	nodes    []ast.Node
	comments map[place]string // by the line that they describe
}

type place struct {
	file string
	line int
}

func parse(t *testing.T, dir string) *source {
	s := &source{t: t, files: token.NewFileSet(), comments: make(map[place]string)}
	paths, err := filepath.Glob(root + dir + "/*.go")
	require.NoError(t, err)
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		f, err := parser.ParseFile(s.files, path, text, parser.ParseComments)
		require.NoError(t, err)
		for node := range ast.Preorder(f) {
			s.nodes = append(s.nodes, node)
		}
		for _, group := range f.Comments {
			start, line := s.files.Position(group.Pos()), s.files.Position(group.End()).Line
			if strings.TrimSpace(string(text[start.Offset-start.Column+1:start.Offset])) == "" {
				line++ // no code precedes the comment, so it describes the next line
			}
			s.comments[place{path, line}] = group.Text()
		}
	}
	return s
}

// comment returns the comment above or beside a node as a sentence, or else the first of otherwise. A node needs one.
func (s *source) comment(node ast.Node, otherwise ...string) string {
	at := s.files.Position(node.Pos())
	text := s.comments[place{at.Filename, at.Line}]
	if text == "" && len(otherwise) > 0 {
		text = otherwise[0]
	}
	require.NotEmpty(s.t, text, "%v needs a comment, which becomes its row in the manual", at)
	text = strings.Join(strings.Fields(text), " ")
	if !strings.HasSuffix(strings.TrimRight(text, "*"), ".") {
		text += "."
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// fields returns the fields of a struct type.
func (s *source) fields(typeName string) []*ast.Field {
	for _, node := range s.nodes {
		if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == typeName {
			return spec.Type.(*ast.StructType).Fields.List
		}
	}
	require.FailNow(s.t, "the package has no type "+typeName)
	return nil
}

// constants returns the constants of a type, in the order of their declaration.
func (s *source) constants(typeName string) (list []*ast.ValueSpec) {
	for _, node := range s.nodes {
		decl, ok := node.(*ast.GenDecl)
		if !ok || decl.Tok != token.CONST {
			continue
		}
		matches := false
		for _, spec := range decl.Specs {
			spec := spec.(*ast.ValueSpec)
			if spec.Values != nil { // otherwise it repeats the previous type
				matches = nameOf(spec.Type) == typeName
			}
			if matches {
				list = append(list, spec)
			}
		}
	}
	return list
}

// nameOf returns the name of a type, function or variable without its qualifier, or "" for other expressions.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// firstString returns the first string literal in a node, or "".
func firstString(node ast.Node) string {
	for node := range ast.Preorder(node) {
		if lit, ok := node.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			text, _ := strconv.Unquote(lit.Value) // the parser has checked it
			return text
		}
	}
	return ""
}

func code(text string) string { return "`" + text + "`" }
