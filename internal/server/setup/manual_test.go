package setup

import (
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

const guide = "../../../docs/configuration.md"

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
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, toml.Unmarshal(text, &file))
		require.Contains(t, samples, f.Type.String())
		file[configfile.KeyOf(f)] = samples[f.Type.String()]
		text, err = toml.Marshal(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, text, 0o600))
		require.NoError(t, n.Reload())

		require.Equal(t, inEffect() != before, strings.Contains(sentence, "`"+configfile.KeyOf(f)+"`"), "%s in %q", configfile.KeyOf(f), sentence)
	}
}
