//go:build unix

package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/guidetest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// While the cluster of docs/deployment.md, docs/upgrading.md and docs/operations.md runs, it must execute a write after
// each block of commands.
func TestOperationsGuide(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many processes, which other tests cover under the race detector")
	}
	longtest.Slow(t)
	tool(t, "curl")
	tool(t, "jq")
	followGuide(t, "operations.md", func(ctx context.Context, dir, commands string) {
		c, _ := dialWithNewKey(t, dir)
		require.NoError(t, increment(ctx, c), "after\n%s", commands)
	}, "deployment.md", "upgrading.md")
}

// followGuide calls guidetest.Follow, with this test binary as the command twothirds. If the page continues others,
// continues names them.
func followGuide(t *testing.T, name string, running func(ctx context.Context, dir, commands string), continues ...string) {
	var page []byte
	for _, name := range append(continues, name) {
		text, err := os.ReadFile("../../docs/" + name)
		require.NoError(t, err)
		page = append(page, text...)
	}
	tool(t, "bash")
	exe, err := os.Executable()
	require.NoError(t, err)
	bin := t.TempDir()
	require.NoError(t, os.Symlink(exe, filepath.Join(bin, "twothirds")))
	guidetest.Follow(t, page, running, "PATH="+bin+":"+os.Getenv("PATH"))
}
