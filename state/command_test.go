package state

import (
	"bytes"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// runState runs the subcommand as twothirds.Main does, checks its exit status, and returns its output.
func runState(t *testing.T, status int, args ...string) string {
	t.Helper()
	var out strings.Builder
	root := new(cli.Program).Command("app", new(flag.FlagSet))
	root.SetOut(&out)
	root.SetErr(&out)
	got := cli.Run(t.Context(), root, append([]string{"state"}, args...))
	require.Equal(t, status, got, out.String())
	return out.String()
}

type stoppedReplica struct{ dir, state, snapshot, digest string }

// writeReplica writes a database and a snapshot with the same entries.
func writeReplica(t *testing.T, seq message.Seq, entries map[string]string) (r stoppedReplica) {
	t.Helper()
	r.dir = t.TempDir()
	r.state = filepath.Join(r.dir, "log.app")
	db, err := statedb.Open(r.state, statedb.Options{})
	require.NoError(t, err)
	defer db.Close()
	for key, value := range entries {
		_, err := db.Put(key, []byte(value))
		require.NoError(t, err)
	}
	require.NoError(t, db.EndBlock(seq, nil, false))
	digest, err := db.Digest()
	require.NoError(t, err)

	log, err := wal.Create(filepath.Join(r.dir, "log"), wal.Options{SegmentBytes: 4 << 10})
	require.NoError(t, err)
	defer log.Close()
	w := snapshot.NewWriter(log, snapshot.Manifest{Point: message.Point{Seq: seq}, State: digest})
	_, err = w.Write(make([]byte, 8)) // two empty sections
	require.NoError(t, err)
	write, err := db.Freeze()
	require.NoError(t, err)
	require.NoError(t, write(w))
	_, err = w.Commit()
	require.NoError(t, err)
	names, err := log.FileNames()
	require.NoError(t, err)
	r.snapshot, r.digest = filepath.Join(r.dir, "log", "files", names[0]), digest.Hex()
	return r
}

func (r stoppedReplica) files(t *testing.T) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	require.NoError(t, filepath.WalkDir(r.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			all[path], err = os.ReadFile(path)
		}
		return err
	}))
	return all
}

func TestVerifyCommand(t *testing.T) {
	r := writeReplica(t, 7, map[string]string{"ka": "1", "kb": "", eventKey(1): "x"})
	before := r.files(t)
	for _, path := range []string{r.dir, r.state, r.snapshot} {
		out := runState(t, 0, "verify", path)
		require.Contains(t, out, "block 7, digest "+r.digest)
		require.Contains(t, out, "keys: 2, events: 1")
	}
	require.Contains(t, runState(t, 1, "verify", filepath.Dir(r.snapshot)), "--app-dir")
	require.Contains(t, runState(t, 1, "verify", filepath.Join(r.state, "LOCK")), "neither a node.toml nor a snapshot")
	require.Equal(t, before, r.files(t))

	running, err := statedb.Open(r.state, statedb.Options{})
	require.NoError(t, err)
	defer running.Close()
	require.Contains(t, runState(t, 1, "verify", r.state), "running")
}

func TestDiffCommand(t *testing.T) {
	long, block := strings.Repeat(".", 200), "\x00\x00\x00\x00\x00\x00\x00\x06"
	a := writeReplica(t, 7, map[string]string{versionKey: "\x00\x00\x00\x02", eventKey(3): block + "x", "kempty": "", "klong": long + "a", "ksame": "1"})
	b := writeReplica(t, 7, map[string]string{eventsKey: "?", eventKey(3): block + "y", "klong": long + "b", "ksame": "1", "kz\x1b[2J": "\u202e\n\xff\u0430"})
	for _, path := range []string{b.state, b.snapshot} {
		_, list, _ := strings.Cut(runState(t, 1, "diff", a.state, path), b.digest)
		require.Equal(t, `
- version 2
+ unknown entry "b" = "?"
- event 3 of block 6 = "x"
+ event 3 of block 6 = "y"
- key "empty" = ""
- key "long" = "................................a" (at offset 168 of 201 bytes)
+ key "long" = "................................b" (at offset 168 of 201 bytes)
+ key "z\x1b[2J" = "\u202e\n\xff\u0430"
Differences: 6
`, list)
	}
	require.Contains(t, runState(t, 1, "diff", b.state, a.state), "Differences: 6")
	require.Contains(t, runState(t, 1, "diff", "--full", a.state, b.state), long+"b")
	require.Contains(t, runState(t, 0, "diff", a.state, a.snapshot), "Differences: 0")
	require.Contains(t, runState(t, 1, "diff", a.state, writeReplica(t, 9, nil).state), "different blocks, 7 and 9")
	runState(t, 2, "diff", a.state, filepath.Join(a.dir, "missing"))
}

func TestCommandsReportDamage(t *testing.T) {
	entries := map[string]string{"ka": "right", "kb": "1"}
	good, bad := writeReplica(t, 7, entries), writeReplica(t, 7, entries)
	db, err := pebble.Open(filepath.Join(bad.state, "db"), &pebble.Options{})
	require.NoError(t, err)
	require.NoError(t, db.Set([]byte("ka"), []byte("wrong"), pebble.Sync))
	require.NoError(t, db.Close())
	require.NoError(t, os.WriteFile(bad.snapshot, bytes.Replace(bad.files(t)[bad.snapshot], []byte("right"), []byte("wrong"), 1), 0o600))
	before := bad.files(t)

	require.Contains(t, runState(t, 1, "verify", bad.state), "damaged")
	require.Contains(t, runState(t, 1, "verify", bad.snapshot), "damaged")
	require.Contains(t, runState(t, 2, "diff", good.state, bad.state), `+ key "a" = "wrong"`)
	require.NotContains(t, runState(t, 2, "diff", good.state, bad.snapshot), "- key")
	require.Equal(t, before, bad.files(t))
}
