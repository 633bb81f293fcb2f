package configfile_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// A log that release 0.1 created in a directory named "~" is still found.
func TestPathThatIsThere(t *testing.T) {
	dir, home := t.TempDir(), t.TempDir()
	env := func(string) (string, bool) { return home, true }
	beside := func(p configfile.Path) string {
		s, err := p.Beside(filepath.Join(dir, "node.toml"), env)
		require.NoError(t, err)
		return s
	}
	require.Equal(t, filepath.Join(home, "log"), beside("~/log"))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "~", "log"), 0o700))
	require.Equal(t, filepath.Join(dir, "~", "log"), beside("~/log"))
}

func TestMistakenPathsAreRefusedUnlessTheyExist(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "node.toml")
	env := func(string) (string, bool) { return "log\r", true }
	for path, want := range map[configfile.Path]string{"data\new": "line break", "$LOG": "line break", "-": "standard stream"} {
		_, err := path.Beside(file, env)
		require.ErrorContains(t, err, want, path)
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "-"), 0o700))
	_, err := configfile.Path("-").Beside(file, env)
	require.NoError(t, err)
}
