package lint

import (
	"bytes"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: a note about unfinished work cites the decision or rule that explains it.

var (
	unfinished = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X|HA` + `CK)\b`)
	reference  = regexp.MustCompile(`^\((ADR [0-9]+|spec [A-Z][0-9]+)\)`)
)

// foreign files are not our words.
var foreign = []string{"LICENSE", "go.sum", ".git"}

func isOurs(f *file) bool {
	return !f.generated && !slices.Contains(foreign, path.Base(f.path)) &&
		!strings.Contains(f.path, "testdata/fuzz/") && !bytes.ContainsRune(f.src, 0)
}

// checkWords returns the lines of f that have a note without a reference.
func checkWords(f *file) []finding {
	var found []finding
	line := 0
	for text := range bytes.Lines(f.src) {
		line++
		if m := unfinished.FindIndex(text); m != nil && !reference.Match(text[m[1]:]) {
			at := token.Position{Filename: f.path, Line: line}
			found = append(found, finding{at, "no reference: write (ADR 7) or (spec N3) behind the word, or do it"})
		}
	}
	return found
}

func TestWords(t *testing.T) {
	for _, f := range tree(t) {
		if isOurs(f) {
			report(t, checkWords(f))
		}
	}
}

func TestWordsNotice(t *testing.T) {
	for text, bad := range map[string]bool{
		"// TO" + "DO: later":          true,
		"// TO" + "DO(me): later":      true,
		"// TO" + "DO":                 true,
		"// TO" + "DO(ADR 7): lanes":   false,
		"// TO" + "DO(spec L1): lanes": false,
		"// FIX" + "ME":                true,
		"context.TO" + "DOlist":        false,
	} {
		f := plant(t, "docs/a.md", "fine\n"+text+"\n")
		require.Equal(t, bad, len(checkWords(f)) > 0, text)
		if bad {
			require.Equal(t, 2, checkWords(f)[0].pos.Line)
		}
	}
	require.True(t, isOurs(plant(t, "docs/a.md", "x")))
	require.False(t, isOurs(plant(t, "tools/go.sum", "x")))
	require.False(t, isOurs(plant(t, "a.png", "x\x00")))
}
