// Package doctable keeps the manual's reference tables equal to the code from which tests generate them.
//
// A generated table stands between the lines <!-- NAME --> and <!-- end -->. Check fails if the table is stale, and
// rewrites it if the test runs with -rewrite:
//
//	go test ./internal/dev/doctable ./metrics -run Tables -rewrite
package doctable

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated tables of the manual")

// Table holds the cells of a Markdown table. Its first row is the header.
type Table [][]string

// Add appends a row.
func (t *Table) Add(cells ...string) { *t = append(*t, cells) }

// String returns the table in Markdown.
func (t Table) String() string {
	var b strings.Builder
	for i, row := range t {
		b.WriteString("| " + strings.Join(row, " | ") + " |\n")
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return b.String()
}

// Check fails the test unless the page at path has the table under the given name. With -rewrite it writes the table
// there instead, so only one package may check the tables of a page.
func Check(t testing.TB, path, name string, table Table) {
	t.Helper()
	_, old, _ := split(t, path, name)
	switch want := table.String(); {
	case len(table) < 2:
		t.Errorf("the table %s of %s has no rows", name, path)
	case old == want:
	case *rewrite:
		Write(t, path, name, want)
	default:
		t.Errorf("the table %s of %s is stale; edit its source in the code, and run this test with -rewrite\nonly in the page:\n%sonly in the code:\n%s",
			name, path, without(old, want), without(want, old))
	}
}

// Write replaces the lines that the page at path has under the given name.
func Write(t testing.TB, path, name, text string) {
	t.Helper()
	before, _, after := split(t, path, name)
	if err := os.WriteFile(path, []byte(before+text+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// split returns the lines that a page has under a name, and the text around them.
func split(t testing.TB, path, name string) (before, lines, after string) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- "+name+" -->\n", "<!-- end -->"
	before, rest, _ := strings.Cut(string(page), begin)
	lines, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s lacks the lines <!-- %s --> and %s", path, name, end)
	}
	return before + begin, lines, end + after
}

// without returns the lines of text that other lacks.
func without(text, other string) string {
	lines := slices.Collect(strings.Lines(other))
	return strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(text)), func(line string) bool { return slices.Contains(lines, line) }), "")
}
