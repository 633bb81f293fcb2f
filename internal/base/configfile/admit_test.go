package configfile_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// numbered repeats a format with the numbers from 0 to n-1.
func numbered(format string, n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

// The library's decoder would need quadratic time or memory for most of these files, so it must not get them.
func TestHostileFilesAreRefusedCheaply(t *testing.T) {
	longtest.Slow(t)
	const n = 50_000
	for name, c := range map[string]struct{ text, want string }{
		"deep key":           {strings.Repeat("a.", n) + "a = 1", `unknown key "a"`},
		"deep table":         {"[" + strings.Repeat("owner.", n) + "a]", `unknown key "owner.owner"`},
		"deep array":         {"former = " + strings.Repeat("[", n), "nested"},
		"deep ignored array": {"former = " + strings.Repeat("[", 9000) + strings.Repeat("]", 9000), "former = [...]: expected an integer"},
		"deep inline table":  {"owner = " + strings.Repeat("{a=", 9000) + "1" + strings.Repeat("}", 9000), `unknown key "owner.a"`},
		"unknown keys":       {numbered("k%d = 1\n", n), "further mistakes are not shown"},
		"one line of them":   {"owner = {" + numbered("k%d = 1,", n) + "}", "further mistakes are not shown"},
		"ignored table":      {"former = {" + numbered("k%d = 1,", n) + "}", "expected a list"},
		"unknown tables":     {numbered("[k%d]\n", n), "further mistakes are not shown"},
		"known tables":       {strings.Repeat("[[item]]\n", n), "too many tables"},
		"wrong values":       {"name = 'a'\nitem = [" + strings.Repeat("{},", n) + "]", "further mistakes are not shown"},
		"long list":          {"former = [" + strings.Repeat("1,", 1<<20) + "]", "too many lines or values"},
		"long key":           {strings.Repeat("k", 1<<20) + " = 1", `unknown key "kkk`},
		"long value":         {"name = 'a'\nlisten = '" + strings.Repeat("a b", n) + ":1'", "is not a valid host name"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := read(c.text)
		runtime.ReadMemStats(&after)

		require.ErrorContains(t, err, c.want, name)
		require.Less(t, len(err.Error()), 2000, name)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(100<<20), name)
	}
}

func FuzzReadTOML(f *testing.F) {
	f.Add(whole)
	f.Add("name = '''\na'''\nformer = [1]\nowner.age = 1\nitem = [{id = 1, sizes = [2]}]\nwait = \"\"\"1s\"\"\"")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := read(text); err != nil && !strings.Contains(text, "struct") {
			require.NotContains(t, err.Error(), "struct")
		}
	})
}
