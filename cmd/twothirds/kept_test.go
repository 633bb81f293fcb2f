package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// A failure that a test saved for its own application is not replayed with a different application.
func TestSavedFailuresNeedTheirTest(t *testing.T) {
	longtest.Slow(t)
	dir := filepath.Join(t.TempDir(), "testdata", "adversary", "TestShop")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	for name, x := range map[string]struct {
		file, test string
	}{
		"named":              {"test = \"go test -run '^TestShop$' example.com/shop\"\nreplicas = 1\n", "go test -run '^TestShop$' example.com/shop"},
		"release 0.1":        {"# app at 9.6ms: replica 0: restore\n# Trace hash 1.\nreplicas = 1\n", "go test -run '^TestShop$'"},
		"custom invariant":   {"# no seat twice at 1m9.6s: 12A\n# Trace hash 1.\nreplicas = 1\n", "go test -run '^TestShop$'"},
		"protocol invariant": {"# I13 at 9.6ms: not everything is decided\n# Trace hash 1.\nreplicas = 1\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(dir, "a.toml")
			require.NoError(t, os.WriteFile(file, []byte(x.file), 0o644))
			for _, command := range []string{"replay", "explain", "shrink"} {
				_, said, code := program(t, command, file)
				if x.test != "" {
					require.Equal(t, cli.ExitUsage, code, command)
					require.Contains(t, said, x.test)
				} else if command != "shrink" { // there is nothing to shrink
					require.Zero(t, code, said)
				}
			}
		})
	}
}
