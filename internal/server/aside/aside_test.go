package aside_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/aside"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// enter changes to the directory of a new cluster.
func enter(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	t.Chdir(dir)
}

// open opens replica 3 with a state directory, and closes it again.
func open(t *testing.T, appDir string) error {
	r := aside.Replica{NodeFile: "replica3/node.toml", Settings: new(setup.NodeFile), AppDir: appDir}
	_, err := setup.ReadSettings(r.NodeFile, r.Settings)
	require.NoError(t, err)
	files, err := aside.Open(r)
	if err == nil {
		files.Close()
	}
	return err
}

func move(t *testing.T, from, to string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(to), 0o700))
	require.NoError(t, os.Rename(from, to))
}

func link(t *testing.T, target, name string) {
	if err := os.Symlink(target, name); err != nil {
		t.Skip(err)
	}
}

func TestDirectoryOfAnotherReplicaIsRefused(t *testing.T) {
	enter(t)
	move(t, "replica0/log", "logs/deep/log")
	move(t, "replica0/key.pem", "keys/first.pem")
	_, err := setup.NewKey("stranger")
	require.NoError(t, err)
	move(t, "replica0/node.toml", "stranger/node.toml")
	move(t, "replica2/key.pem", "secrets/second")
	require.NoError(t, os.Mkdir("replica1/log.app", 0o700))
	link(t, "replica1/log.app", "link")

	for appDir, why := range map[string]string{
		"logs":             "another replica's log",
		"replica1/log":     "another replica's log",
		"keys":             "another replica's key",
		"stranger":         "another replica's key",
		"secrets":          "another replica's key",
		"replica1/log.app": "belongs to the log",
		"link":             "belongs to the log",
	} {
		require.ErrorContains(t, open(t, appDir), why, appDir)
		require.NoFileExists(t, appDir+".lock")
	}
}

func TestStateOfARunningReplicaIsRefused(t *testing.T) {
	enter(t)
	require.NoError(t, os.MkdirAll("states/first", 0o700))
	link(t, "states/first", "link")
	lock, err := wal.OS.Lock("states/first.lock")
	require.NoError(t, err)
	defer lock.Close()

	for _, appDir := range []string{"states", "link"} {
		require.ErrorContains(t, open(t, appDir), "the state of a running replica", appDir)
	}
}

func TestContainsFollowsLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("disk/deep/log", 0o700))
	require.NoError(t, os.Mkdir("home", 0o700))
	link(t, "../disk/deep/log", "home/log")

	require.True(t, aside.Contains("disk", "home/log"))
	require.True(t, aside.Contains("home", "home/log"))
	require.False(t, aside.Contains("disk", "home"))
}

func TestOwnFilesAreAccepted(t *testing.T) {
	enter(t)
	_, err := setup.NewKey("app")
	require.NoError(t, err)
	journal, err := wal.Create("app/journal", wal.Options{SegmentBytes: 4 << 10})
	require.NoError(t, err)
	require.NoError(t, journal.Close())
	move(t, "replica0/log", "app/before-01/log")
	move(t, "replica1/log", "replica3/copy-of-log1")

	for _, appDir := range []string{"app", "missing", "replica3", "replica3/log", "replica3/log.app"} {
		require.NoError(t, open(t, appDir), appDir)
	}
}

func TestRootIsRefusedInAnotherUsersDirectory(t *testing.T) {
	enter(t)
	require.NoError(t, os.Mkdir("disk", 0o700))

	for _, dir := range []string{"replica3", "replica3/log", "disk"} {
		if os.Geteuid() != 0 || os.Chown(dir, 65534, -1) != nil {
			t.Skip("it needs root")
		}

		require.ErrorContains(t, open(t, "disk/lost"), filepath.FromSlash(dir)+" belongs to user 65534")

		require.NoError(t, os.Chown(dir, 0, -1))
	}
}

func TestNothingIsReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	files, err := aside.Open(aside.Replica{Settings: &setup.NodeFile{Log: "log"}, AppDir: "app"})
	require.NoError(t, err)
	defer files.Close()

	for range 2 {
		require.NoError(t, os.WriteFile("table", nil, 0o600))
		require.NoError(t, files.SetAside(".", []string{"table"}, "old"))
	}

	require.Equal(t, "old (table, table.2)", aside.Describe("old"))
}
