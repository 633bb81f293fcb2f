package configfile_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

func TestReadJSON(t *testing.T) {
	type result struct {
		Name string `json:"name"`
		Done int    `json:"done"`
	}
	const good = "{\n \"name\": \"a\",\n \"done\": 5,\n \"later\": [1, {}]\n}\n"
	for name, text := range map[string]string{
		"as it is": good, "mark": "\ufeff" + good, "UTF-16": "\xff\xfe" + wide(good, 0), "UTF-16 big": "\xfe\xff" + wide(good, 1),
		"Windows": strings.ReplaceAll(good, "\n", "\r\n"), "one line": strings.ReplaceAll(good, "\n", ""),
	} {
		var r result
		require.NoError(t, configfile.ReadJSON([]byte(text), &r, "name", "done"), name)
		require.Equal(t, result{"a", 5}, r, name)
	}
	for text, want := range map[string]string{
		"": "is empty", " \n": "is empty", "[]": "expected a JSON object", "null": "expected a JSON object", "7": "expected a JSON object", `"x"`: "expected a JSON object",
		good + good: "line 6: unexpected data", good + "]": "line 6: unexpected data", good[:30]: "unexpected end of file",
		"{\n\"done\": 5}": `the JSON field "name" is missing or null`, `{"name": null}`: `the JSON field "name" is missing or null`, "name,done\na,5\n": "line 1: invalid character", "{\n\"name\": \"a\",\n}": "line 3: invalid character",
		"{\"name\": \"a\",\n\"done\": \"5\"}": "line 2: done cannot be a string", "{\"name\": \"\xff\"}": "line 1: invalid UTF-8",
	} {
		require.ErrorContains(t, configfile.ReadJSON([]byte(text), new(result), "name"), want, "%q", text)
	}
}
