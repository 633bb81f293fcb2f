// Package npmtest installs the JavaScript packages of this repository for tests.
package npmtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Install copies the package in source to a temporary directory, installs its locked dependencies, and returns that
// directory. Without npm it skips the test, or fails it in CI.
func Install(t *testing.T, source string) string {
	t.Helper()
	if _, err := exec.LookPath("npm"); err != nil && os.Getenv("CI") == "" {
		t.Skip("install Node.js and npm to run this test")
	}
	entries, err := os.ReadDir(source)
	require.NoError(t, err)
	dir := t.TempDir()
	for _, e := range entries {
		from, to := filepath.Join(source, e.Name()), filepath.Join(dir, e.Name())
		switch {
		case !e.IsDir():
			b, err := os.ReadFile(from)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(to, b, 0o600))
		case e.Name() != "node_modules" && e.Name() != "dist":
			require.NoError(t, os.CopyFS(to, os.DirFS(from)))
		}
	}
	Run(t, dir, "ci", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund")
	return dir
}

// Run runs npm in dir and returns its output. It fails the test if npm fails.
func Run(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "npm", args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "npm %v:\n%s", args, out)
	return string(out)
}
