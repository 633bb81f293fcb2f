package configfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"
	"github.com/stretchr/testify/require"
)

// In a valid text, lines finds every key, on a line that exists.
func FuzzLines(f *testing.F) {
	for _, text := range []string{
		"a = 1\n[b]\nc = '''x\n]'''\n[[d]]\ne = [1, [2, 3]] # [f]\n[[d]]\ne.f = {g = \"\\\"}\", h = 2}\n[d.i]\nj=1\n[[d.k]]\nl=1\n",
		"a = [\n {b = 1},\n {b = 2}, # }\n]\n'c.d' = \"\"\"\"\"\"\"\"\n\"e\" = ''\n",
		"a = 1979-05-27T07:32:00Z\nb=-1.5e3\n[x.y.z]\nc = inf",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		found := lines(text)
		var content map[string]any
		if text, err := Text([]byte(text)); err == nil {
			found = lines(text)
			if _, err := toml.Decode(text, &content); err != nil {
				return
			}
		}
		count := strings.Count(text, "\n") + strings.Count(text, "\r") + 1
		walk(content, "", func(path string) {
			require.Positive(t, found[path], "%q in %v", path, found)
			require.LessOrEqual(t, found[path], count)
		})
	})
}

// walk calls f with the path of each key.
func walk(v any, path string, f func(string)) {
	switch v := v.(type) {
	case map[string]any:
		for key, x := range v {
			f(join(path, strings.ToLower(key)))
			walk(x, join(path, strings.ToLower(key)), f)
		}
	case []map[string]any:
		for i, x := range v {
			walk(x, fmt.Sprintf("%s[%d]", path, i), f)
		}
	case []any:
		for i, x := range v {
			walk(x, fmt.Sprintf("%s[%d]", path, i), f)
		}
	}
}
