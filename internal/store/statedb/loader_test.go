package statedb

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// meteredFS counts the bytes that are written to new files.
type meteredFS struct {
	vfs.FS

	written atomic.Int64
}

func (m *meteredFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := m.FS.Create(name, c)
	return meteredFile{f, &m.written}, err
}

type meteredFile struct {
	vfs.File

	written *atomic.Int64
}

func (f meteredFile) Write(p []byte) (int, error) {
	f.written.Add(int64(len(p)))
	return f.File.Write(p)
}

// randomSnapshot returns a snapshot whose values have 100 bytes that cannot be compressed.
func randomSnapshot(t *testing.T, keys int) []byte {
	noise, hash, summary := rand.NewChaCha8([32]byte{}), newLattice(), &Summary{Seq: 1}
	entries := func(visit func(key, value []byte) error) error {
		value := make([]byte, 100)
		for i := range keys {
			key := fmt.Appendf(nil, "kaccount/%08d", i)
			_, _ = noise.Read(value)
			hash.add(key, value)
			_ = visit(key, value) // a buffer does not fail
		}
		summary.Digest = hash.digest()
		return nil
	}
	var b bytes.Buffer
	require.NoError(t, openMemory().writeSnapshot(&b, entries, summary))
	return b.Bytes()
}

func TestRestoreWritesEachEntryOnce(t *testing.T) {
	longtest.Slow(t)
	snapshot := randomSnapshot(t, longtest.Pick(100_000, 200_000))
	fs := &meteredFS{FS: vfs.NewMem()}
	d := openAt(t, fs, 0)

	require.NoError(t, d.Restore(bytes.NewReader(snapshot)))

	require.NoError(t, d.Check())
	require.EqualValues(t, 1, d.pebble.Metrics().Levels[0].TablesCount, "only the head may await a compaction")
	require.NoError(t, d.Close())
	ratio := float64(fs.written.Load()) / float64(len(snapshot))
	t.Logf("Restore wrote %.3f times the snapshot", ratio)
	require.Greater(t, ratio, 0.8)
	require.LessOrEqual(t, ratio, 1.15)
}
