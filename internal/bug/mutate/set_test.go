package main

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const moduleRoot = "../../.."

var loadOnce = sync.OnceValues(func() (*project, error) { return load(moduleRoot) })

// repository returns this repository's set. It fails if an entry or a reason names code that no longer exists.
func repository(t *testing.T) *project {
	t.Helper()
	p, err := loadOnce()
	require.NoError(t, err)
	return p
}

var (
	overviewTable = regexp.MustCompile(`(?m)^\| rules \| what must hold \| where \|\n\|[-|]+\n((?:\|.*\n)+)`)
	fileFunctions = regexp.MustCompile("^\\[\\S+\\]\\(\\.\\./\\.\\./(\\S+\\.go)\\): `(\\w+(?:`, `\\w+)*)`$")
)

// overviewFunctions returns the paths and names of the functions in the overview's table. It refuses any text in the
// last column that it does not understand.
func overviewFunctions(t *testing.T) (list [][2]string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(moduleRoot, "docs/protocol/overview.md"))
	require.NoError(t, err)
	table := overviewTable.FindStringSubmatch(string(page))
	require.NotNil(t, table, "the overview has no table of functions")
	for row := range strings.Lines(table[1]) {
		cells := strings.Split(strings.Trim(row, "| \n"), " | ")
		for place := range strings.SplitSeq(cells[len(cells)-1], "; ") {
			match := fileFunctions.FindStringSubmatch(place)
			require.NotNil(t, match, "write %q as a link to a file, a colon, and bare names in backquotes", place)
			for name := range strings.SplitSeq(match[2], "`, `") {
				list = append(list, [2]string{match[1], name})
			}
		}
	}
	return list
}

// The overview's table shows auditors the functions on which agreement rests.
func TestSetHasTheOverviewsFunctions(t *testing.T) {
	p := repository(t)

	for _, place := range overviewFunctions(t) {
		listed := slices.DeleteFunc(slices.Clone(p.functions), func(f function) bool {
			return place != [2]string{path.Join(f.pkg, f.file.name), f.Name.Name}
		})

		require.NotEmpty(t, listed, "%s has no function %s, or the set has nothing of its package", place[0], place[1])
		for _, f := range listed {
			require.True(t, p.set.has(f), "the files in %s must select %s, and must not except it", setDir, f.fullName())
		}
	}
}

func TestValidatingPackagesExceptOnlyByName(t *testing.T) {
	p := repository(t)

	for _, pkg := range []string{"pbft/message", "pbft/quorum", "pbft/session", "pbft/verify"} {
		require.Contains(t, p.set, pkg)
		for entry := range p.set {
			require.False(t, strings.HasPrefix(entry, except+pkg+"/"), "%q would hide a new function; name each one", entry)
		}
	}
}

// setOf returns a set with the given entries.
func setOf(entries ...string) set {
	s := set{}
	for _, entry := range entries {
		s[entry] = remark{path: "set.txt", reason: "Why."}
	}
	return s
}

func TestMostSpecificEntryDecides(t *testing.T) {
	for _, tc := range []struct {
		comment string
		entries []string
		want    bool
	}{
		{want: false},
		{comment: "(spec T1, N3)", want: true},
		{comment: "(spec G4-G6)", want: true},
		{comment: "(spec C2)", want: false},
		{entries: []string{"p"}, want: true},
		{entries: []string{"p/p.go"}, want: true},
		{entries: []string{"p T.f"}, want: true},
		{entries: []string{"p f", "p/q.go"}, want: false},
		{entries: []string{"p", "except p/p.go"}, want: false},
		{entries: []string{"p/p.go", "except p T.f"}, want: false},
		{entries: []string{"except p/p.go", "p T.f"}, want: true},
		{comment: "(spec N3)", entries: []string{"except p T.f"}, want: false},
	} {
		f := parsed(t, "// f is "+tc.comment+".\nfunc (t *T) f() {}")[0]

		require.Equal(t, tc.want, setOf(tc.entries...).has(f), "%+v", tc)
	}
}

func TestEntriesMustNameCode(t *testing.T) {
	all := parsed(t, "func f() {}")

	require.NoError(t, setOf("p", "p/p.go", "except p f").check(all))
	for _, entry := range []string{"q", "p/q.go", "p g", "except p g", "p/", "./p"} {
		require.ErrorContains(t, setOf(entry).check(all), `set.txt: "`+entry+`" names no code`)
	}
	require.ErrorContains(t, setOf("p f", "except p f").check(all), "both in the set and excepted")
}

func TestEachPackageIsLoadedOnce(t *testing.T) {
	s := setOf("p", "p/", "./p f", "except p/p.go", "q/r g")

	require.Equal(t, []string{"p", "q/r"}, s.packages())
}

func TestReasonsMustNameConditions(t *testing.T) {
	all := []*mutation{{name: "p f: a"}}

	err := explain(all, remarks{"p f: a": {"r.txt", "Why."}, "p f: c": {"r.txt", "Why."}})

	require.EqualError(t, err, `r.txt: there is no condition "p f: c"; remove the line, or update it if its reason still holds`)
	require.Equal(t, "Why.", all[0].reason)
}

func TestParagraphs(t *testing.T) {
	const text = "# comment\n\na\nb\n\tOne\n\treason.\n\nc\n\tWhy.\n"
	for _, newline := range []string{"\n", "\r\n"} {
		all := remarks{}

		err := all.parse("r.txt", strings.ReplaceAll(text, "\n", newline))

		require.NoError(t, err)
		require.Equal(t, remarks{"a": {"r.txt", "One reason."}, "b": {"r.txt", "One reason."}, "c": {"r.txt", "Why."}}, all)
	}
	for text, want := range map[string]string{
		"a\n":                      `"a" has no reason`,
		"a\n\tWhy.\n\na\n\tWhy.\n": `"a" has two reasons`,
		"a\n\tWhy.\nb\n\tWhy.\n":   `an empty line must precede "b"`,
	} {
		require.ErrorContains(t, remarks{}.parse("r.txt", text), want)
	}
}
