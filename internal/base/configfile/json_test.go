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
		"": "unexpected EOF", "[]": "has the wrong type", "null": `"name" is missing`, "7": "has the wrong type",
		good + good: "line 6: invalid JSON", good + "]": "line 6: invalid JSON", good[:30]: "unexpected EOF",
		"{\n\"done\": 5}": `the JSON field "name" is missing or null`, `{"name": null}`: `the JSON field "name" is missing or null`,
		"name,done\na,5\n": "line 1: invalid JSON", "{\"name\": \"\xff\"}": "not UTF-8",
		"{\"name\": \"a\",\n\"done\": \"5\"}": `line 2: the JSON value at "/done" has the wrong type`,
		"{\"name\": \"a\",\n\"Name\": \"b\"}": `line 2: invalid JSON at "/Name": duplicate`,
	} {
		require.ErrorContains(t, configfile.ReadJSON([]byte(text), new(result), "name"), want, "%q", text)
	}
}
