package lint

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: only programs that import package state download Pebble. A user's go mod tidy follows imports under all
// build tags, and also those of the tests of each package that it needs.

const pebble = "github.com/cockroachdb/pebble"

// checkPebble returns a chain of imports to Pebble for each library package or command that must not have one.
func checkPebble(all []*file) (chains []string) {
	via := make(map[string]string) // by directory
	for known := -1; known < len(via); {
		known = len(via)
		for _, f := range all {
			for _, spec := range f.ast.Imports {
				target, _ := directoryOf(imported(spec))
				if via[f.dir()] == "" && (inside(target, pebble) || via[target] != "") {
					via[f.dir()] = strings.TrimSuffix(f.path+" imports "+target+"; "+via[target], "; ")
				}
			}
		}
	}
	for _, f := range all {
		command := inside(f.dir(), "cmd") || inside(f.dir(), adapter+"/cmd") || f.dir() == "examples/registry/registryctl"
		if (command || isPublic(f)) && !slices.Contains([]string{"state", "state/statetest", "state/table"}, f.dir()) && via[f.dir()] != "" {
			chains = append(chains, via[f.dir()])
		}
	}
	slices.Sort(chains)
	return slices.Compact(chains)
}

func TestOnlyStateNeedsPebble(t *testing.T) {
	require.Empty(t, checkPebble(productFiles(t)))
}

func TestPebbleNotices(t *testing.T) {
	const fromRoot = "a.go imports internal/server/cli; internal/server/cli/a_test.go imports state; state/a.go imports " + pebble + "/v2"
	require.Equal(t, []string{fromRoot, "cmd/twothirds/a.go imports .; " + fromRoot}, checkPebble([]*file{
		importing(t, "cmd/twothirds/a.go", module),
		importing(t, "a.go", module+"/internal/server/cli"),
		importing(t, "internal/server/cli/a_test.go", module+"/state"),
		importing(t, "state/a.go", pebble+"/v2"),
		importing(t, "client/a.go", module+"/state/result"),
	}))
}
