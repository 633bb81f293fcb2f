// Package bugtest shows that tests can fail, by running them in a build with one of the seeded bugs of internal/bug.
package bugtest

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// Find requires that each seeded bug of a layer makes a test of the calling package fail. The caller names one such
// test for each bug, except for the bugs in others, which are covered elsewhere. Call it from a file with the build tag
// twothirds_bug.
func Find(t *testing.T, layer bug.Layer, tests map[string]string, others ...string) {
	for _, b := range bug.All() {
		if b.Layer == layer && b.Waits == "" && tests[b.ID] == "" {
			require.Contains(t, others, b.ID, "no test is listed for seeded bug %s", b.ID)
		}
	}
	Fail(t, tests)
}

// Fail is like Find for some bugs of a layer, whose tests are in another package than the rest.
func Fail(t *testing.T, tests map[string]string) {
	program, err := os.Executable()
	require.NoError(t, err)
	names := make([]string, 0, len(tests))
	for id := range tests {
		names = append(names, id)
	}
	slices.Sort(names)
	for _, id := range names {
		t.Run(id+"/"+tests[id], func(t *testing.T) {
			t.Parallel()
			fails(t, program, id, tests[id])
		})
	}
}

// fails runs one test in a subprocess and requires that it fails or panics.
func fails(t *testing.T, program, id, name string) {
	cmd := exec.Command(program, "-test.run", "^"+strings.ReplaceAll(name, "/", "$/^")+"$", "-test.v")
	cmd.Env = append(os.Environ(), "TWOTHIRDS_BUG="+id)
	out, err := cmd.CombinedOutput()
	require.Error(t, err, "the test passes although seeded bug %s is enabled", id)
	require.Contains(t, string(out), "=== RUN   "+name)
	text := string(out)
	require.True(t, strings.Contains(text, "--- FAIL: "+name) || strings.Contains(text, "\npanic: "), "%s", text)
}
