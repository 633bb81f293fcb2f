package statuspage

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
)

// The tables of docs/status.md list exactly the keys of the status page and the values of its key "condition".
func TestStatusIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/status.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## The status page\n")
	section, _, _ = strings.Cut(section, "\n## ")
	keys, conditions, found := strings.Cut(section, "\n### Conditions\n")
	require.True(t, found)
	require.ElementsMatch(t, jsonKeys(reflect.TypeFor[Report](), ""), firstColumn(keys))

	var names []string
	for c := core.Idle; !strings.HasPrefix(c.String(), "condition-"); c++ {
		names = append(names, c.String())
	}
	require.ElementsMatch(t, names, firstColumn(conditions))
}

// jsonKeys returns the dotted paths of all JSON keys in a type.
func jsonKeys(t reflect.Type, prefix string) (keys []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		keys = append(keys, prefix+name)
		keys = append(keys, jsonKeys(f.Type, prefix+name+".")...)
	}
	return keys
}

// firstColumn returns the code spans in the first column of the Markdown tables in text.
func firstColumn(text string) (names []string) {
	span := regexp.MustCompile("`([^`]+)`")
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(text, -1) {
		for _, m := range span.FindAllStringSubmatch(cell, -1) {
			names = append(names, m[1])
		}
	}
	return names
}

func TestIndentedKeepsTheCompactValues(t *testing.T) {
	text := "a text with \"key\": and [\n 1 ]"
	want := Report{Executed: 12, WaitsFor: []uint32{0, 3}, Problems: []Problem{{Text: text}}}

	page := want.Indented()

	require.Contains(t, string(page), "\n  \"executed\":12,\n")
	require.Contains(t, string(page), "\n  \"waits_for\":[0,3],\n")
	var got Report
	require.NoError(t, json.Unmarshal(page, &got))
	require.Equal(t, want, got)
}
