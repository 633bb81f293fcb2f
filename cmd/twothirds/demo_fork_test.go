//go:build unix

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/examples/kv"
)

// The commands of docs/forks.md convict the colluders, and restore the chosen branch without their keys (spec E2).
func TestForksGuide(t *testing.T) {
	guideTest(t)
	var owner string
	followGuide(t, guides(t, "forks.md"), func(ctx context.Context, dir, _ string) {
		c, _ := dialWithNewKey(t, filepath.Join(dir, "forked", "restored"))
		op, err := kv.Append(nil, kv.Get, []byte("owner"))
		require.NoError(t, err)
		result, err := c.Do(ctx, op)
		require.NoError(t, err)
		owner = string(result)
		old, _ := dialWithNewKey(t, filepath.Join(dir, "forked", "net"))
		for _, m := range old.Members().List() {
			require.Negative(t, c.Members().IndexOfKey(m.Key))
		}
	})
	require.Contains(t, owner, "Bob")
}

// Colluders that forget a decision in the next view are convicted too, and the offline commands see the fork (spec V4, K2).
func TestForkByAmnesia(t *testing.T) {
	guideTest(t)
	t.Chdir(t.TempDir())
	exe, err := os.Executable()
	require.NoError(t, err)
	run := func(line string) (string, error) {
		out, err := exec.CommandContext(t.Context(), exe, strings.Fields(line)...).CombinedOutput()
		return string(out), err
	}
	out, err := run("demo fork --amnesia --out forked")
	require.NoError(t, err, out)
	require.Contains(t, out, "exactly the colluders, members 1 and 2")
	require.NotContains(t, out, "two PREPAREs")

	out, err = run("log verify forked/net/replica0")
	require.Error(t, err)
	require.Contains(t, out, "forked: this replica decided")

	out, err = run("backup save both.backup forked/net/replica0 forked/net/replica3")
	require.Error(t, err)
	require.Contains(t, out, "the cluster has forked at block")
	out, err = run("backup save halted.backup forked/net/replica0")
	require.Error(t, err)
	require.Contains(t, out, "has recorded a fork")
	out, err = run("backup save halted.backup forked/net/replica0 --partial")
	require.NoError(t, err, out)
}
