package lint

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// The rule: each section of docs/internals/failure-modes.md names at least one test, and what makes that test fail.
// Both exist.

// proofItem matches an item of that page.
var proofItem = regexp.MustCompile("^`go test \\./(\\S+) -run '(\\S+)'` \\(`(\\S+)`\\)$")

// proof is a test and its negative control.
type proof struct {
	dir     string // the test's package
	test    string // such as TestTraces/pause
	without string // what makes the test fail: seeded bugs such as M01+M02, or a test flag such as -clocks
}

// checkProof returns the tests, flags and seeded bugs that p refers to but that do not exist.
func checkProof(p *proof, all []*file) (missing []string) {
	test, part, parted := strings.Cut(p.test, "/")
	has := func(text string) bool {
		return slices.ContainsFunc(all, func(f *file) bool { return f.dir() == p.dir && f.ast != nil && strings.Contains(string(f.src), text) })
	}
	if !has("\nfunc " + test + "(t *testing.T)") {
		missing = append(missing, p.dir+"."+test)
	}
	if parted && !has(`"`+part+`"`) && !slices.ContainsFunc(all, func(f *file) bool {
		return inside(f.dir(), p.dir) && strings.TrimSuffix(path.Base(f.path), ".txt") == part
	}) {
		missing = append(missing, p.dir+"."+p.test)
	}
	if name, ok := strings.CutPrefix(p.without, "-"); ok {
		if !has(`flag.Bool("` + name + `"`) {
			missing = append(missing, p.without)
		}
		return missing
	}
	for id := range strings.SplitSeq(p.without, "+") {
		if !slices.ContainsFunc(bug.All(), func(b bug.Bug) bool { return b.ID == id && b.Waits == "" }) {
			missing = append(missing, id)
		}
	}
	return missing
}

func TestFailureModes(t *testing.T) {
	sections := strings.Split(pageText(t, "docs/internals/failure-modes.md"), "\n## ")[1:]
	require.NotEmpty(t, sections)
	unanchored := strings.NewReplacer("^", "", "$", "")
	for _, section := range sections {
		items := captures(`(?m)^- (.*)`, section)
		require.NotEmpty(t, items, "this section names no test: %s", section)
		for _, item := range items {
			m := proofItem.FindStringSubmatch(item)
			require.NotNil(t, m, "this item is not a command with its negative control: %s", item)
			p := proof{dir: m[1], test: unanchored.Replace(m[2]), without: m[3]}
			require.Empty(t, checkProof(&p, tree(t)), item)
		}
	}
}

func TestFailureModesNotice(t *testing.T) {
	all := []*file{
		plant(t, "pbft/a_test.go", "package pbft\n\nvar _ = flag.Bool(\"naive\")\n\nfunc TestA(t *testing.T) { t.Run(\"B\", b) }\n"),
		plant(t, "pbft/testdata/c.txt", ""),
	}
	for _, c := range []struct {
		test, without string
		missing       int
	}{
		{"TestA", "M01+M02", 0},
		{"TestA/B", "-naive", 0},
		{"TestA/c", "M01", 0},
		{"TestB", "M01", 1},
		{"TestA/C", "M01", 1},
		{"TestA", "M01+M00", 1},
		{"TestA", "-other", 1},
	} {
		require.Len(t, checkProof(&proof{dir: "pbft", test: c.test, without: c.without}, all), c.missing, "%v", c)
	}
}
