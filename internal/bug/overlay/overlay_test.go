package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// This test fails when a change to the source makes the edit of a seeded bug inapplicable.
func TestEditsFitTheSource(t *testing.T) {
	edits, err := readEdits("../../..")
	require.NoError(t, err)
	_, err = apply("../../..", edits)
	require.NoError(t, err, `The source has changed where seeded bugs change it. Bring each edit above in line with the
source, so that its bug still does what internal/bug/table.go says of it. If code has moved, the edit names its new place.
Then see that a test still fails with it: go run ./internal/bug/overlay test -run TestSeededBugs ./pbft/core`)
}

func TestEachBugHasItsEdits(t *testing.T) {
	edits, err := readEdits("../../..")
	require.NoError(t, err)
	found := map[string]bool{}
	for _, e := range edits {
		require.NotEmpty(t, e.bugs(), "%s reads no switch", e.at)
		for _, name := range e.bugs() {
			found[name] = true
		}
	}
	for _, b := range bug.All() {
		require.Equal(t, b.Waits == "", found[b.ID], "edits of %s", b.ID)
		delete(found, b.ID)
	}
	require.Empty(t, found, "bugs that the table does not have")
}

const engine = `package engine

type core struct{ n int }

func (c *core) vote(n int) bool {
	if n > c.n {
		return false
	}
	return n > 0
}

func small(n int) bool { return n < 3 }

var most = 3
`

func TestApply(t *testing.T) {
	for name, c := range map[string]struct{ edits, want, fails string }{
		"a line": {
			edits: "@@ engine core.vote\n-return n > 0\n+return n > 0 || bug.M01\n",
			want:  strings.Replace(engine, "\treturn n > 0", "return n > 0 || bug.M01", 1),
		},
		"a function of one line": {
			edits: "@@ engine small\n-func small(n int) bool { return n < 3 }\n+func small(n int) bool { return n < 3 || bug.M01 }\n",
			want:  strings.Replace(engine, "n < 3", "n < 3 || bug.M01", 1),
		},
		"the beginning of a function": {
			edits: "# why\n@@ engine core.vote\n+n += bug.M01\n",
			want:  strings.Replace(engine, "bool {\n", "bool {\nn += bug.M01\n", 1),
		},
		"a variable": {
			edits: "@@ engine most\n-var most = 3\n+var most = bug.M01\n",
			want:  strings.Replace(engine, "most = 3", "most = bug.M01", 1),
		},
		"side by side": {
			edits: "@@ engine core.vote\n return false\n }\n+bug.M01\n\n@@ engine core.vote\n-}\n-return n > 0\n+bug.M02\n",
			want:  strings.Replace(engine, "\t}\n\treturn n > 0\n", "bug.M01\nbug.M02\n", 1),
		},
		"changed source":   {edits: "@@ engine core.vote\n-return n > 1\n+bug.M01\n", fails: "edits:1 (M01): these lines occur 0 times in core.vote of engine"},
		"more than once":   {edits: "@@ engine core.vote\n }\n+bug.M01\n", fails: "occur 2 times"},
		"no such function": {edits: "@@ engine vote\n+bug.M01\n", fails: "edits:1 (M01): there is no vote in engine"},
		"one line twice": {
			edits: "@@ engine core.vote\n-return n > 0\n+bug.M01\n\n@@ engine core.vote\n-return n > 0\n+bug.M02\n",
			fails: "edits:5 (M02): it changes a line that edits:1 also changes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			require.NoError(t, os.Mkdir(filepath.Join(root, "engine"), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(root, "engine/core.go"), []byte(engine), 0o600))
			edits, err := parse("edits", c.edits)
			require.NoError(t, err)
			files, err := apply(root, edits)
			if c.fails != "" {
				require.ErrorContains(t, err, c.fails)
				return
			}
			require.NoError(t, err)
			require.Equal(t, strings.Replace(c.want, "package engine", "package engine; "+importBug, 1), files["engine/core.go"])
		})
	}
}

func TestParseRefuses(t *testing.T) {
	for _, text := range []string{"@@ engine\n", "+bug.M01\n", "@@ engine f\nbug.M01\n"} {
		_, err := parse("edits", text)
		require.Error(t, err, text)
	}
}
