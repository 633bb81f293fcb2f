package setup

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"
	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the table of node.toml in docs/configuration.md")

const guide = "../../../docs/configuration.md"

// tableOfKeys returns a row for each field of NodeFile.
func tableOfKeys(t *testing.T) string {
	source, err := parser.ParseFile(token.NewFileSet(), "node.go", nil, parser.ParseComments)
	require.NoError(t, err)
	var table strings.Builder
	table.WriteString("| Key | Meaning | Default |\n|---|---|---|\n")
	for node := range ast.Preorder(source) {
		if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == "NodeFile" {
			for i, field := range spec.Type.(*ast.StructType).Fields.List {
				require.NotNil(t, field.Doc, "%v needs a comment", field.Names)
				table.WriteString(rowOfKey(reflect.TypeFor[NodeFile]().Field(i), field.Doc.Text()))
			}
		}
	}
	return table.String()
}

func rowOfKey(f reflect.StructField, comment string) string {
	meaning, omitted := strings.Join(strings.Fields(comment), " "), "None"
	if f.Type.Kind() == reflect.Bool {
		omitted = "`false`"
	}
	if m := regexp.MustCompile(`^(.*) (?:Default: (.*)|(Required.*))\.$`).FindStringSubmatch(meaning); m != nil {
		meaning, omitted = m[1], m[2]+m[3]
	}
	return fmt.Sprintf("| `%s` | %s | %s |\n", keyOf(f), meaning, omitted)
}

func TestTableOfKeys(t *testing.T) {
	text, err := os.ReadFile(guide)
	require.NoError(t, err)
	place := regexp.MustCompile(`(?s)<!-- node.toml -->\n.*?<!-- end -->`)
	require.Regexp(t, place, string(text))

	want := place.ReplaceAllLiteralString(string(text), "<!-- node.toml -->\n"+tableOfKeys(t)+"<!-- end -->")

	if *rewrite {
		require.NoError(t, os.WriteFile(guide, []byte(want), 0o644))
		return
	}
	require.Equal(t, want, string(text), "edit the comments in node.go, and run go test ./internal/server/setup -run TableOfKeys -rewrite")
}

// The manual names exactly the keys of node.toml whose change takes effect in a reload.
func TestManualListsKeysThatReload(t *testing.T) {
	manual, err := os.ReadFile(guide)
	require.NoError(t, err)
	sentence := regexp.MustCompile(`needs a restart,\s+except[^.]+`).FindString(string(manual))
	require.NotEmpty(t, sentence)

	key, err := NewKey(t.TempDir())
	require.NoError(t, err)
	samples := map[string]any{ // by the type of a field
		"bool": true, "int": 7, "uint32": 7, "uint64": 7, "string": "other", "time.Duration": "7s", "configfile.Size": "7MiB",
		"configfile.Path": t.TempDir(), "configfile.Address": "127.0.0.1:7", "[]string": []string{fmt.Sprintf("%x", key.Public())},
		"[]message.ReplicaID": []int{1},
	}
	path, set := nodeWith(t)
	for _, f := range reflect.VisibleFields(reflect.TypeFor[NodeFile]()) {
		set("")
		n, err := ReadNode(path)
		require.NoError(t, err)
		n.gate.log = slog.New(slog.DiscardHandler)
		inEffect := func() string { return fmt.Sprint(n.Settings, n.Members, n.Clients(), n.avoided()) }
		before := inEffect()

		var file map[string]any
		_, err = toml.DecodeFile(path, &file)
		require.NoError(t, err)
		require.Contains(t, samples, f.Type.String())
		file[keyOf(f)] = samples[f.Type.String()]
		text, err := toml.Marshal(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, text, 0o600))
		require.NoError(t, n.Reload())

		require.Equal(t, inEffect() != before, strings.Contains(sentence, "`"+keyOf(f)+"`"), "%s in %q", keyOf(f), sentence)
	}
}
