package snapshot_test

import (
	"bytes"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

const mib = snapshot.ChunkBytes

func about(seq message.Seq) snapshot.Manifest {
	return snapshot.Manifest{
		Point: message.Point{Seq: seq, Chain: message.Digest{1, 2}}, Version: 3, State: message.Digest{4}, Clients: message.Digest{5},
	}
}

// save writes a snapshot in pieces of odd sizes.
func save(t *testing.T, files storage.Files, seq message.Seq, state []byte) *snapshot.Manifest {
	t.Helper()
	w := snapshot.NewWriter(files, about(seq))
	for piece := range slices.Chunk(state, 700_001) {
		n, err := w.Write(piece)
		require.NoError(t, err)
		require.Equal(t, len(piece), n)
	}
	m, err := w.Commit()
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return m
}

func randomState(size int) []byte {
	state := make([]byte, size)
	src := rand.NewChaCha8([32]byte{byte(size)})
	_, _ = src.Read(state) // never fails
	return state
}

func TestWriteAndRead(t *testing.T) {
	log := memory.New()
	for i, size := range []int{0, 1, mib - 1, mib, mib + 1, 3*mib + 5} {
		seq, state := message.Seq(100+i), randomState(size)
		m := save(t, log, seq, state)
		s, err := snapshot.Open(log, seq)
		require.NoError(t, err)
		require.Equal(t, m.Root(), s.Root())
		require.Equal(t, about(seq).State, s.State)
		require.EqualValues(t, size, s.Size)
		require.Len(t, s.Chunks, (size+mib-1)/mib)
		got, err := io.ReadAll(s.Reader())
		require.NoError(t, err)
		require.True(t, bytes.Equal(state, got))
		parsed, err := snapshot.ParseManifest(m.Append(nil))
		require.NoError(t, err)
		require.Equal(t, m.Root(), parsed.Root())
		require.NoError(t, s.Close())
	}
	require.NoError(t, snapshot.Remove(log, 102))
	found, err := snapshot.List(log)
	require.NoError(t, err)
	require.Equal(t, []message.Seq{100, 101, 103, 104, 105}, found)
	_, err = snapshot.Open(log, 102)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// Two snapshots have the same root exactly if all fields of their manifests are equal.
func TestRootCoversEverything(t *testing.T) {
	roots := map[message.Digest]bool{}
	for _, change := range []func(*snapshot.Manifest){
		func(*snapshot.Manifest) {},
		func(m *snapshot.Manifest) { m.Point.Seq++ },
		func(m *snapshot.Manifest) { m.Point.Chain[31]++ },
		func(m *snapshot.Manifest) { m.Version++ },
		func(m *snapshot.Manifest) { m.State[31]++ },
		func(m *snapshot.Manifest) { m.Clients[31]++ },
		func(m *snapshot.Manifest) { m.Size++ },
		func(m *snapshot.Manifest) { m.Chunks = make([]message.Digest, 1) },
	} {
		m := about(7)
		change(&m)
		roots[m.Root()] = true
	}
	require.Len(t, roots, 8)
}

// A flipped bit in the data makes reading fail, and no flipped bit makes a reader return a wrong byte.
func TestDamageIsFound(t *testing.T) {
	log, state := memory.New(), randomState(mib+300)
	save(t, log, 7, state)
	whole := readFile(t, log)
	rng := rand.New(rand.NewPCG(1, 2))
	at := []int{0, len(state) - 1, len(state), len(whole) - 1, len(whole) - 5}
	for range longtest.Pick(5, 40) {
		at = append(at, rng.IntN(len(whole)), len(state)+rng.IntN(len(whole)-len(state)))
	}
	for _, i := range at {
		bad := bytes.Clone(whole)
		bad[i] ^= 1 << rng.IntN(8)
		writeFile(t, log, bad)
		s, err := snapshot.Open(log, 7)
		if err != nil {
			require.ErrorIs(t, err, snapshot.ErrDamaged)
			continue
		}
		got, err := io.ReadAll(s.Reader())
		require.True(t, bytes.HasPrefix(state, got))
		if i < len(state) {
			require.ErrorIs(t, err, snapshot.ErrDamaged, "byte %d", i)
		}
	}
	for _, size := range []int{0, 7, 8, 100, len(whole) - 1} {
		writeFile(t, log, whole[:size])
		_, err := snapshot.Open(log, 7)
		require.ErrorIs(t, err, snapshot.ErrDamaged, "%d bytes", size)
	}
}

// Every part of the largest snapshot fits into a frame, also its manifest.
func TestPartsFitIntoFrames(t *testing.T) {
	m := about(1<<62 - 1)
	m.Size, m.Chunks = snapshot.ChunksMax*mib, make([]message.Digest, snapshot.ChunksMax)
	manifest := m.Append(nil)
	for part, data := range [][]byte{manifest, make([]byte, mib)} {
		frame, err := wire.Append(nil, &message.State{Seq: m.Point.Seq, Root: m.Root(), Part: uint32(part), Data: data})
		require.NoError(t, err)
		answer, err := wire.Decode(frame)
		require.NoError(t, err)
		require.Len(t, answer.(*message.State).Data, len(data))
	}
	_, err := snapshot.ParseManifest(manifest)
	require.NoError(t, err)
	m.Size, m.Chunks = m.Size+1, append(m.Chunks, message.Digest{})
	_, err = snapshot.ParseManifest(m.Append(nil))
	require.ErrorIs(t, err, snapshot.ErrDamaged)
}

const name = "snapshot-0000000000000007"

func readFile(t *testing.T, files storage.Files) []byte {
	t.Helper()
	f, err := files.OpenFile(name)
	require.NoError(t, err)
	b := make([]byte, f.Size())
	_, err = f.ReadAt(b, 0)
	require.NoError(t, err)
	return b
}

func writeFile(t *testing.T, files storage.Files, b []byte) {
	t.Helper()
	f, err := files.CreateFile(name)
	require.NoError(t, err)
	_, err = f.Write(b)
	require.NoError(t, err)
	require.NoError(t, f.Commit())
}

// A manifest may come from a peer. Every manifest that is accepted is consistent and canonical.
func FuzzParseManifest(f *testing.F) {
	m := about(7)
	f.Add(m.Append(nil))
	m.Size, m.Chunks = mib+1, make([]message.Digest, 2)
	f.Add(m.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := snapshot.ParseManifest(b)
		if err != nil {
			require.ErrorIs(t, err, snapshot.ErrDamaged)
			return
		}
		require.Equal(t, b, m.Append(nil))
		require.ErrorIs(t, m.CheckChunk(0, nil), snapshot.ErrDamaged)
	})
}
