package successor

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/aside"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// enter changes to the directory of replica 3 of a new cluster.
func enter(t *testing.T, learner bool) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	t.Chdir(filepath.Join(dir, "replica3"))
	require.NoError(t, os.RemoveAll("log"))
	n, err := setup.ReadNode("node.toml")
	require.NoError(t, err)
	require.NoError(t, n.InitLog(t.Context(), learner, slog.New(slog.DiscardHandler)))
	require.NoError(t, os.MkdirAll("log.app/db", 0o700))
	require.NoError(t, os.WriteFile("log.app/db/table", []byte("state"), 0o600))
}

// run stops as if it were killed before its nth change, unless n is 0.
func run(t *testing.T, o Options, n int) (d *Directory, killed bool, err error) {
	d, err = Read("node.toml", o)
	require.NoError(t, err)
	d.change = func(step func() error) error {
		n--
		if n == 0 {
			killed = true
			panic("killed")
		}
		return step()
	}
	defer func() {
		if killed {
			_ = recover()
		}
	}()
	if err = d.Decide(t.Context()); err == nil {
		err = d.Prepare("127.0.0.1:1")
	}
	return d, false, err
}

// contents returns the data of all files but node.toml and the locks.
func contents(t *testing.T) (all []string) {
	require.NoError(t, filepath.WalkDir(".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || path == "node.toml" || strings.HasSuffix(strings.ToUpper(path), "LOCK") {
			return err
		}
		data, err := os.ReadFile(path)
		all = append(all, string(data))
		return err
	}))
	return all
}

func edit(t *testing.T, path, from, to string) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(text), from)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
}

func requireSuccessor(t *testing.T, d *Directory) {
	n, err := setup.ReadNode("node.toml")
	require.NoError(t, err)
	require.True(t, n.Joining())
	require.Equal(t, d.Key, n.Public)
	require.EqualValues(t, 3, d.Old.ID)
	has, err := n.HasLog()
	require.NoError(t, err)
	require.False(t, has)
	require.NoDirExists(t, "log.app/db")
}

func TestKilledAtEachStep(t *testing.T) {
	for n, killed := 1, true; killed; n++ {
		enter(t, true)
		before := contents(t)
		var err error

		_, killed, err = run(t, Options{}, n)
		require.NoError(t, err)
		if killed && n > 2 { // the first two steps only add files
			_, err = setup.ReadNode("node.toml")
			require.ErrorContains(t, err, "interrupted", n)
		}
		d, _, err := run(t, Options{}, 0)

		require.NoError(t, err, n)
		require.Equal(t, !killed, d.Prepared)
		requireSuccessor(t, d)
		require.Subset(t, contents(t), before)
		require.Len(t, contents(t), len(before)+2, "one key and one record are new")
	}
}

func TestRefusalsChangeNothing(t *testing.T) {
	enter(t, false)
	before := contents(t)
	refused := func(o Options, want string) {
		_, _, err := run(t, o, 0)
		require.ErrorContains(t, err, want)
		require.Equal(t, before, contents(t))
	}

	refused(Options{}, "has its votes")
	refused(Options{Force: true, ID: new(message.ReplicaID(2))}, "belongs to replica 3")
	refused(Options{Force: true, AppDir: ".."}, "cannot be set aside")
	refused(Options{Force: true, AppDir: "../replica2"}, "another replica's key")
	lock, err := wal.OS.Lock("log.app.lock")
	require.NoError(t, err)
	refused(Options{Force: true}, "is running")
	require.NoError(t, lock.Close())
	edit(t, "node.toml", "key.pem", "../replica2/key.pem")
	refused(Options{Force: true}, "the key belongs to replica 2")
	edit(t, "../genesis.toml", `name = "`, `name = "other`)
	refused(Options{Force: true}, "another cluster")
}

func TestKeyIsLostToo(t *testing.T) {
	enter(t, false)
	require.NoError(t, os.RemoveAll("log"))
	require.NoError(t, os.Remove("key.pem"))

	d, _, err := run(t, Options{ID: new(message.ReplicaID(3))}, 0)

	require.NoError(t, err)
	requireSuccessor(t, d)
}

func TestKeyOfTheOperatorIsKept(t *testing.T) {
	for _, external := range []bool{false, true} {
		enter(t, true)
		_, err := setup.NewKey("new")
		require.NoError(t, err)
		key, err := keyIn("new/key.pem")
		require.NoError(t, err)
		var o Options
		if external {
			edit(t, "node.toml", `key = "key.pem"`, "")
			_, _, err = run(t, o, 0)
			require.ErrorContains(t, err, "--public-key")
			o.PublicKey = key
		} else {
			require.NoError(t, os.Rename("new/key.pem", "key.pem"))
		}

		d, _, err := run(t, o, 0)

		require.NoError(t, err)
		require.Equal(t, key, d.Key)
		requireSuccessor(t, d)
	}
}

// The operator is told to delete what is set aside, but the files from before a restore may exist nowhere else.
func TestFilesFromBeforeARestoreStay(t *testing.T) {
	enter(t, true)
	require.NoError(t, os.Mkdir("log/before-01", 0o700))
	require.NoError(t, os.Mkdir("log.app/before-01", 0o700))

	d, _, err := run(t, Options{}, 0)

	require.NoError(t, err)
	requireSuccessor(t, d)
	require.DirExists(t, "log/before-01")
	require.DirExists(t, "log.app/before-01")
}

func TestOnlyTheLogLeavesItsDirectory(t *testing.T) {
	for _, appDir := range []string{"log.app", "disk"} { // the second also contains the log
		enter(t, true)
		require.NoError(t, os.Mkdir("disk", 0o700))
		require.NoError(t, os.Rename("log", "disk/log"))
		edit(t, "node.toml", `"log"`, `"disk/log"`)
		others := []string{"disk/log/monday.backup", "disk/log/notes.wal"}
		for _, path := range append(others, appDir+"/own.sqlite") {
			require.NoError(t, os.WriteFile(path, nil, 0o600))
		}

		d, _, err := run(t, Options{AppDir: appDir}, 0)

		require.NoError(t, err)
		for _, path := range others {
			require.FileExists(t, path)
		}
		require.Contains(t, aside.Describe(d.asideIn("disk/log")), "1.wal")
		require.FileExists(t, d.asideIn(appDir)+"/own.sqlite")
	}
}

func TestOtherFilesStayIfTheLogsDirectoryIsNamedAsTheState(t *testing.T) {
	enter(t, true)
	require.NoError(t, os.WriteFile("log/monday.backup", nil, 0o600))

	d, _, err := run(t, Options{AppDir: "log"}, 0)

	require.NoError(t, err)
	require.FileExists(t, "log/monday.backup")
	require.Len(t, d.SetAside(), 2, "the key and the log")
}
