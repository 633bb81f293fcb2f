package files_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/files"
)

// A log that release 0.1 created in a directory named "~" is still found.
func TestPathThatIsThere(t *testing.T) {
	dir, home := t.TempDir(), t.TempDir()
	env := func(string) (string, bool) { return home, true }
	beside := func(p files.Path) string {
		s, err := p.Beside(filepath.Join(dir, "node.toml"), env)
		require.NoError(t, err)
		return s
	}
	require.Equal(t, filepath.Join(home, "log"), beside("~/log"))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "~", "log"), 0o700))
	require.Equal(t, filepath.Join(dir, "~", "log"), beside("~/log"))
}
