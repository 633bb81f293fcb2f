package lint

import (
	"flag"
	"fmt"
	"go/ast"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// TestRule answers what a reader of a rule asks: what does it say, which code keeps it, which tests fail without it,
// and what goes wrong then. go test ./internal/dev/lint -run Rule -v -rule N7 prints that.

var ruleName = flag.String("rule", "", "a rule of docs/protocol to explain, or all to list them")

// ruleText returns what a specification says of a rule: its item up to the next one.
func ruleText(spec, rule string) string {
	_, text, found := strings.Cut("\n"+spec, "\n- **"+rule+"** ")
	if !found {
		return ""
	}
	if end := regexp.MustCompile(`\n(- \*\*|#)`).FindStringIndex(text); end != nil {
		text = text[:end[0]]
	}
	return strings.TrimSpace(text)
}

// citers returns f with those of its declarations that cite a rule, or nothing.
func citers(f *file, rule string) string {
	if place(f) == "" || !slices.Contains(Cited(string(f.src)), rule) {
		return ""
	}
	var places []string
	if f.ast != nil {
		for _, d := range f.ast.Decls {
			if name := declared(d); name != "" && slices.Contains(Cited(source(f, d)), rule) {
				places = append(places, name)
			}
		}
	}
	return strings.TrimSpace(f.path + " " + strings.Join(places, ", "))
}

// source returns the text of a declaration with its comment.
func source(f *file, d ast.Decl) string {
	from := d.Pos()
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Doc != nil {
			from = d.Doc.Pos()
		}
	case *ast.GenDecl:
		if d.Doc != nil {
			from = d.Doc.Pos()
		}
	}
	return string(f.src[files.Position(from).Offset:files.Position(d.End()).Offset])
}

// declared returns the name of what a declaration declares first.
func declared(d ast.Decl) string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		return d.Name.Name
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				return s.Name.Name
			case *ast.ValueSpec:
				return s.Names[0].Name
			}
		}
	}
	return ""
}

// tries tells whether f plays the protocol and is no part of it.
func tries(f *file) bool {
	return insideAny(f.dir(), []string{"adversary", "benchmarks", "internal/bug"})
}

// explain prints the code, the tests and the seeded bugs of a rule.
func explain(w io.Writer, all []*file, rule string) {
	for _, part := range []struct {
		title string
		has   func(*file) bool
	}{
		{"Kept by", func(f *file) bool { return place(f) == "code" && !tries(f) }},
		{"Tested by", func(f *file) bool { return place(f) == "test" && !tries(f) }},
		{"Tried by", tries},
	} {
		fmt.Fprintf(w, "\n%s:\n", part.title)
		for _, f := range all {
			if part.has(f) {
				if text := citers(f, rule); text != "" {
					fmt.Fprintln(w, " ", text)
				}
			}
		}
	}
	fmt.Fprintf(w, "\nWhat goes wrong without it, as seeded bugs if there are any (docs/internals/score.md says what finds them):\n")
	for _, b := range bug.All() {
		if slices.Contains(strings.Fields(b.Rule), rule) {
			fmt.Fprintf(w, "  %s %s\n", b.ID, b.What)
		}
	}
}

func TestRule(t *testing.T) {
	for _, name := range rulePages {
		src := pageText(t, name)
		for _, rule := range defined(src) {
			text := ruleText(src, rule)
			title, _, found := strings.Cut(strings.TrimPrefix(text, "*"), "*")
			require.True(t, found, "%s has no name in italics in %s", rule, name)
			switch *ruleName {
			case "all":
				fmt.Printf("%s: %s %s\n", name, rule, strings.Join(strings.Fields(title), " "))
			case rule:
				fmt.Printf("\n%s:\n%s %s\n", name, rule, text)
			}
		}
	}
	if *ruleName != "" && *ruleName != "all" {
		rules, _ := specification(t)
		require.Contains(t, rules, *ruleName)
		explain(os.Stdout, tree(t), *ruleName)
	}
}

func TestRuleNotices(t *testing.T) {
	spec := "# S\n- **N1** *One.* a\n  - b\n- **N10** *Ten.* c\n\n### X\n"
	require.Equal(t, "*One.* a\n  - b", ruleText(spec, "N1"))
	require.Equal(t, "*Ten.* c", ruleText(spec, "N10"))
	f := plant(t, "pbft/a.go", "package pbft\n\n// F does (spec N1).\nfunc F() {}\n\n// T is (spec N10).\ntype T int\n")
	require.Equal(t, "pbft/a.go F", citers(f, "N1"))
	require.Empty(t, citers(f, "N2"))
}
