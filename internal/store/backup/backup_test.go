package backup_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// small returns a backup with a snapshot of block 4, a decided block and a prepared one.
func small(tb testing.TB) (*backuptest.Chain, []byte) {
	tb.Helper()
	c, file := backuptest.New(6, 3), new(bytes.Buffer)
	w := backuptest.Must(backup.NewWriter(file, &c.Genesis))
	require.NoError(tb, w.Snapshot(c.Snapshot(4, []byte("state"), 0)))
	require.ErrorIs(tb, w.Chunk([]byte("other")), backup.ErrInvalid)
	require.NoError(tb, w.Chunk([]byte("state")))
	weak := c.Commit(5)
	weak.Votes = weak.Votes[:2]
	require.ErrorIs(tb, w.Blocks(c.Blocks[5:6], nil, weak), backup.ErrInvalid)
	require.ErrorIs(tb, w.Blocks(c.Blocks[5:6], nil, c.Commit(6)), backup.ErrInvalid)
	require.NoError(tb, w.Blocks(c.Blocks[5:6], nil, c.Commit(5)))
	require.NoError(tb, w.Blocks(c.Blocks[6:], nil, c.Prepare(6)))
	require.NoError(tb, w.Close())
	return c, file.Bytes()
}

func TestRoundTrip(t *testing.T) {
	c, file := small(t)
	r := backuptest.Must(backup.NewReader(bytes.NewReader(file), c.Cluster))
	require.Equal(t, "state", string(backuptest.Must(io.ReadAll(r.Snapshot()))))
	for _, want := range c.Points[5:] {
		require.Equal(t, want, backuptest.Must(r.Next()).Point)
	}
	_, err := r.Next()
	require.Equal(t, io.EOF, err)
	s := r.Summary()
	require.Equal(t, []int64{5, 6, 2, int64(len(file))}, []int64{int64(s.Decided), int64(s.Last.Seq), int64(s.Operations), s.Bytes})
	_, err = backup.Verify(bytes.NewReader(file), message.Digest{1})
	require.ErrorIs(t, err, backup.ErrCluster)
}

// Every change of a byte, every truncation and any trailing byte is refused. Beyond the genesis, whose spelling does
// not matter, a change is refused even with a matching checksum (spec K1).
func TestAlteredFilesAreRefused(t *testing.T) {
	longtest.Slow(t)
	c, file := small(t)
	refused := func(b []byte, what string, i int) {
		_, err := backup.Verify(bytes.NewReader(b), c.Cluster)
		require.Error(t, err, "%s at offset %d", what, i)
	}
	signed, end := bytes.Index(file, []byte(`"Level":0}`))+10, len(file)-5-sha256.Size
	require.Greater(t, signed, 10)
	for i := range file {
		refused(file[:i], "truncated", i)
		b := slices.Clone(file)
		b[i] ^= 1 << (i % 8)
		refused(b, "altered", i)
		sum := sha256.Sum256(b[:end])
		if i >= signed && i < end {
			refused(append(b[:end+5], sum[:]...), "forged", i)
		}
	}
	refused(append(file, 0), "extended", len(file))
}

// A file that is cut between records and given a new checksum is either refused or an older backup, with another
// checksum and without a part of a snapshot (spec K1).
func TestShortenedFiles(t *testing.T) {
	const headBytes, endType = 16, 8 // see docs/format.md
	c, file := small(t)
	var accepted []message.Point
	for end := headBytes; file[end] != endType; end += 5 + int(binary.BigEndian.Uint32(file[end+1:])) {
		sum := sha256.Sum256(file[:end])
		if s, err := backup.Verify(bytes.NewReader(slices.Concat(file[:end], []byte{endType, 0, 0, 0, sha256.Size}, sum[:])), c.Cluster); err == nil {
			require.Equal(t, message.Digest(sum), s.Digest)
			accepted = append(accepted, s.Last)
		}
	}
	require.Equal(t, []message.Point{c.Points[0], c.Points[4], c.Points[5]}, accepted)
}

func FuzzReader(f *testing.F) {
	c, file := small(f)
	f.Add(file)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := backup.NewReader(bytes.NewReader(b), c.Cluster)
		for err == nil {
			var block *backup.Block
			if block, err = r.Next(); err == nil {
				require.Contains(t, c.Points, block.Point)
			}
		}
	})
}

// A backup of 96 MiB passes from a Writer to a Reader while the heap stays small.
func TestMemoryIsBounded(t *testing.T) {
	longtest.Slow(t)
	c, state := backuptest.New(4+128, 1<<19), make([]byte, 32<<20)
	cert, manifest := c.Snapshot(4, state, 0)
	in, out := io.Pipe()
	verified := make(chan error, 1)
	go func() {
		_, err := backup.Verify(in, c.Cluster)
		in.CloseWithError(err)
		verified <- err
	}()
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := heap()
	w := backuptest.Must(backup.NewWriter(out, &c.Genesis))
	require.NoError(t, w.Snapshot(cert, manifest))
	for chunk := range slices.Chunk(state, 1<<20) {
		require.NoError(t, w.Chunk(chunk))
	}
	for seq := message.Seq(5); int(seq) < len(c.Blocks); seq++ {
		require.NoError(t, w.Blocks(c.Blocks[seq:seq+1], nil, c.Commit(seq)))
	}
	require.Less(t, heap()-before, 16<<20)
	runtime.KeepAlive(state)
	require.NoError(t, w.Close())
	require.NoError(t, out.Close())
	require.NoError(t, <-verified)
}

func TestFileNeverReplacesSilently(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "b")
	first, second := backuptest.Must(backup.Create(path, false)), backuptest.Must(backup.Create(path, false))
	backuptest.Must(first.Write([]byte("first")))
	require.NoFileExists(t, path)
	require.NoError(t, first.Commit())
	require.ErrorIs(t, second.Commit(), fs.ErrExist)
	second.Close()
	require.Equal(t, "first", string(backuptest.Must(os.ReadFile(path))))
	require.Len(t, backuptest.Must(os.ReadDir(dir)), 1)
	if runtime.GOOS != "windows" {
		require.Equal(t, fs.FileMode(0o600), backuptest.Must(os.Stat(path)).Mode())
	}
	require.NoError(t, backuptest.Must(backup.Create(path, true)).Commit())
	require.Empty(t, backuptest.Must(os.ReadFile(path)))
}
