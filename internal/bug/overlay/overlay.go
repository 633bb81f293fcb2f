package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

const importBug = `import "github.com/twothirds-bft/twothirds/internal/bug"`

// write writes the edited files of the module at root into dir, along with the JSON file for -overlay. It returns the
// path of the JSON file.
func write(root, dir string) (string, error) {
	edits, err := readEdits(root)
	if err != nil {
		return "", err
	}
	files, err := apply(root, edits)
	if err != nil {
		return "", err
	}
	files["internal/bug/switches.go"] = declare()
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for name, text := range files {
		text = switches.ReplaceAllString(text, "${0}.On()")
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return "", err
		}
		overlay.Replace[filepath.Join(root, filepath.FromSlash(name))] = path
	}
	b, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, b, 0o600)
}

// declare returns the replacement for internal/bug/switches.go, which has a variable for each bug.
func declare() string {
	var vars, entries strings.Builder
	for _, b := range bug.All() {
		if b.Waits == "" {
			fmt.Fprintf(&vars, "var %s Switch\n", b.ID)
			fmt.Fprintf(&entries, "\t%q: &%s,\n", b.ID, b.ID)
		}
	}
	return "package bug\n\nconst Built = true\n\n" + vars.String() + "\nvar switches = map[string]*Switch{\n" + entries.String() + "}\n"
}

// source is a Go file of a package.
type source struct {
	name  string // slash-separated path from the module root
	lines []string
	ast   *ast.File
	fset  *token.FileSet
	added map[int][]string // lines to insert before the line with this index
	gone  map[int]*edit    // lines that an edit removes
}

// apply returns the content of each file that the edits change, by name. Every edit is matched against the original
// source, so their order does not matter, and no two may touch the same line. The error names each edit that does not
// apply.
func apply(root string, edits []*edit) (map[string]string, error) {
	packages := map[string][]*source{}
	var errs []error
	for _, e := range edits {
		if packages[e.dir] == nil {
			files, err := load(root, e.dir)
			if err != nil {
				return nil, err
			}
			packages[e.dir] = files
		}
		errs = append(errs, place(packages[e.dir], e))
	}
	files := map[string]string{}
	for _, list := range packages {
		for _, f := range list {
			if len(f.added) > 0 {
				files[f.name] = f.edited()
			}
		}
	}
	return files, errors.Join(errs...)
}

// load parses the files of a package, without its tests.
func load(root, dir string) (list []*source, err error) {
	paths, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(dir), "*.go"))
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		f := &source{name: dir + "/" + filepath.Base(path), lines: strings.Split(string(text), "\n"), fset: token.NewFileSet()}
		f.added, f.gone = map[int][]string{}, map[int]*edit{}
		if f.ast, err = parser.ParseFile(f.fset, path, text, parser.SkipObjectResolution); err != nil {
			return nil, err
		}
		list = append(list, f)
	}
	return list, nil
}

// place applies an edit, whose lines must occur exactly once in its declaration.
func place(files []*source, e *edit) error {
	var file *source
	var at []int
	declared := false
	for _, f := range files {
		here, ok := f.find(e)
		if len(here) > 0 {
			file = f
		}
		at, declared = append(at, here...), declared || ok
	}
	switch {
	case !declared:
		return e.error("there is no %s in %s", e.name, e.dir)
	case len(at) != 1:
		return e.error("these lines occur %d times in %s of %s, want once; update the edit to match the source:\n\t%s", len(at), e.name, e.dir, strings.Join(e.old(), "\n\t"))
	}
	return file.change(at[0], e)
}

// find returns the positions in this file at which an edit matches, and whether the file contains its declaration.
func (f *source) find(e *edit) (at []int, declared bool) {
	old := e.old()
	for _, d := range f.ast.Decls {
		if nameOf(d) != e.name {
			continue
		}
		declared = true
		if function, ok := d.(*ast.FuncDecl); ok && len(old) == 0 {
			at = append(at, f.line(function.Body.Lbrace)+1)
			continue
		}
		for i, end := f.line(d.Pos()), f.line(d.End())+1; len(old) > 0 && i+len(old) <= end; i++ {
			if slices.EqualFunc(f.lines[i:i+len(old)], old, func(a, b string) bool { return strings.TrimSpace(a) == b }) {
				at = append(at, i)
			}
		}
	}
	return at, declared
}

func (e *edit) error(format string, args ...any) error {
	return fmt.Errorf("%s (%s): %s", e.at, strings.Join(e.bugs(), ", "), fmt.Sprintf(format, args...))
}

// line returns the index of the line at p.
func (f *source) line(p token.Pos) int { return f.fset.Position(p).Line - 1 }

// nameOf returns the name by which an edit refers to a declaration.
func nameOf(d ast.Decl) string {
	switch d := d.(type) {
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			if v, ok := spec.(*ast.ValueSpec); ok {
				return v.Names[0].Name
			}
		}
	case *ast.FuncDecl:
		if d.Recv == nil {
			return d.Name.Name
		}
		t := d.Recv.List[0].Type
		if p, ok := t.(*ast.StarExpr); ok {
			t = p.X
		}
		if id, ok := t.(*ast.Ident); ok {
			return id.Name + "." + d.Name.Name
		}
	}
	return ""
}

// change records the changes of an edit that matches at line index i.
func (f *source) change(i int, e *edit) error {
	for _, line := range e.lines {
		switch line[0] {
		case '+':
			f.added[i] = append(f.added[i], line[1:])
			continue
		case '-':
			if other := f.gone[i]; other != nil {
				return e.error("it changes a line that %s also changes; merge the two edits", other.at)
			}
			f.gone[i] = e
		}
		i++
	}
	return nil
}

// edited returns the file with its edits and the import that they need.
func (f *source) edited() string {
	var out []string
	for i, line := range f.lines {
		out = append(out, f.added[i]...)
		if f.gone[i] == nil {
			out = append(out, line)
		}
	}
	out[f.line(f.ast.Name.Pos())] += "; " + importBug // on the line of the package clause, so that line numbers are preserved
	return strings.Join(out, "\n")
}
