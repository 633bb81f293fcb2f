package lint

import (
	"bytes"
	"flag"
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// The rule: comments wrap at one width, so that a change of a word does not leave a paragraph that nobody fills up
// again.
//
//	go test ./internal/dev/lint -run Wrap -wrap
//
// does it.

var wrapAll = flag.Bool("wrap", false, "wrap all comments at one width")

const (
	commentWidth = 120
	tabWidth     = 4
)

// verbatim matches comments whose lines mean something: directives, headings, what gofmt indents, links, and output
// that an example is compared with.
var verbatim = regexp.MustCompile(`^//([^ ]|$| *$| #|  | \t|\t| \[[^]]+\]: |\s+(Unordered o|O)utput:)`)

// wrapped returns the source with each paragraph of each comment filled to the width.
func wrapped(f *file) []byte {
	lines := bytes.Split(f.src, []byte("\n"))
	out := make([][]byte, 0, len(lines))
	at := 0 // lines that are in out
	for _, g := range f.ast.Comments {
		first := files.Position(g.Pos()).Line - 1
		if !strings.HasPrefix(g.List[0].Text, "//") || len(bytes.TrimSpace(lines[first])) != len(g.List[0].Text) || first < at {
			continue // behind code, or /* */
		}
		out = append(out, lines[at:first]...)
		indent := string(lines[first][:bytes.Index(lines[first], []byte("//"))])
		for _, line := range fill(g.List, commentWidth-tabWidth*len(indent)) {
			out = append(out, []byte(indent+line))
		}
		at = first + len(g.List)
	}
	return bytes.Join(append(out, lines[at:]...), []byte("\n"))
}

// fill wraps the paragraphs of a comment.
func fill(list []*ast.Comment, width int) (out []string) {
	open := false // the last line goes on
	for i, c := range list {
		if verbatim.MatchString(c.Text) {
			if strings.Contains(c.Text, "utput:") {
				for _, rest := range list[i:] {
					out = append(out, rest.Text)
				}
				return out
			}
			out, open = append(out, c.Text), false
			continue
		}
		for _, word := range strings.Fields(c.Text)[1:] {
			last := len(out) - 1
			if open && utf8.RuneCountInString(out[last])+1+utf8.RuneCountInString(word) <= width {
				out[last] += " " + word
				continue
			}
			out, open = append(out, "// "+word), true
		}
	}
	return out
}

func TestWrap(t *testing.T) {
	for _, f := range productFiles(t) {
		if f.generated {
			continue
		}
		want := wrapped(f)
		if bytes.Equal(want, f.src) {
			continue
		}
		if *wrapAll {
			require.NoError(t, os.WriteFile(filepath.Join(root, f.path), want, 0o644))
			continue
		}
		was, is := bytes.Split(f.src, []byte("\n")), bytes.Split(want, []byte("\n"))
		for i := range was {
			if !bytes.Equal(was[i], is[i]) {
				t.Errorf("%s:%d: the comment does not fill %d columns: go test ./internal/dev/lint -run Wrap -wrap", f.path, i+1, commentWidth)
				break
			}
		}
	}
}

func TestWrapNotices(t *testing.T) {
	long := strings.Repeat("word ", 30)
	f := plant(t, "a.go", `package a

// short
// lines
//
//	kept
//	kept
//
// `+long+`
func a() {
	//nolint:all // kept
	x() // behind
	// code
}

// Output:
// kept
// kept
`)
	require.Equal(t, `package a

// short lines
//
//	kept
//	kept
//
// `+strings.TrimSpace(strings.Repeat("word ", 23))+`
// `+strings.TrimSpace(strings.Repeat("word ", 7))+`
func a() {
	//nolint:all // kept
	x() // behind
	// code
}

// Output:
// kept
// kept
`, string(wrapped(f)))
}
