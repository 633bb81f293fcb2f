package reset_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/reset"
)

// inOwnNamespace reports whether the test may mount file systems. If not, it has run the test in a process that may.
func inOwnNamespace(t *testing.T) bool {
	if os.Getenv("RESET_TEST_NAMESPACE") != "" {
		return true
	}
	if err := exec.Command("unshare", "-rm", "mount", "-t", "tmpfs", "tmpfs", t.TempDir()).Run(); err != nil {
		t.Skip("it needs a mount namespace:", err)
	}
	cmd := exec.Command("unshare", "-rm", os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "RESET_TEST_NAMESPACE=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	return false
}

func TestMountPointsAndAFullDisk(t *testing.T) {
	if !inOwnNamespace(t) {
		return
	}
	dir := t.TempDir()
	for _, name := range []string{"log", "log.app"} {
		path := filepath.Join(dir, name)
		require.NoError(t, os.Mkdir(path, 0o700))
		require.NoError(t, syscall.Mount("tmpfs", path, "tmpfs", 0, "size=64k,nr_inodes=16"))
		t.Cleanup(func() { _ = syscall.Unmount(path, 0) })
		require.NoError(t, os.WriteFile(filepath.Join(path, "LOCK"), nil, 0o600))
	}
	n := writeFiles(t, dir)
	for i := range 16 {
		_ = os.WriteFile(filepath.Join(dir, "log", fmt.Sprint("filler", i)), make([]byte, 64<<10), 0o600) // until neither bytes nor inodes are left
	}
	before := contents(t, dir)
	options := reset.Options{Force: true, AppDir: filepath.Join(dir, "log.app")}

	require.ErrorIs(t, reset.Run(t.Context(), io.Discard, n, options), syscall.ENOSPC)
	require.Equal(t, before, contents(t, dir))

	for name := range before {
		if strings.Contains(name, "filler") {
			require.NoError(t, os.Remove(filepath.Join(dir, name)))
		}
	}
	require.NoError(t, reset.Run(t.Context(), io.Discard, n, options))
	requireSetAside(t, dir)
}
