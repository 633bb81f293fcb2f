package statedb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const pebbleDir = mountPoint + "/" + currentName + "/"

// readAllWays requires that Get, Range and Freeze return the state after the last block, or fail.
func readAllWays(t *testing.T, d *DB, first int) error {
	ways := []func() error{
		func() error { return rangeAll(t, d) },
		func() error {
			for key, want := range entriesAt(d.Seq()) {
				got, err := d.Get(key)
				if err != nil {
					return err
				}
				require.Equal(t, []byte(want), got)
			}
			return nil
		},
		func() error {
			var b bytes.Buffer
			write, err := d.Freeze()
			if err == nil {
				if err = write(&b); err == nil {
					_, invalid := d.Verify(&b)
					require.NoError(t, invalid)
				}
			}
			return err
		},
	}
	return cmp.Or(ways[first%3](), ways[(first+1)%3](), ways[(first+2)%3]())
}

// TestDamagedFiles uses real files, because Pebble's files in memory cannot be truncated. An older state is a correct
// outcome, since the replica executes the missing blocks again.
func TestDamagedFiles(t *testing.T) {
	longtest.Slow(t)
	source := vfs.NewMem()
	var older, files map[string][]byte
	for seq := range message.Seq(2) {
		d := openAt(t, source, 3*seq+1)
		older = filesOf(t, source)
		require.NoError(t, cmp.Or(d.pebble.Flush(), advanceTo(d, 3*seq+2), advanceTo(d, 3*seq+3), d.Close()))
	}
	files = filesOf(t, source)
	for _, open := range []bool{false, true} {
		stops := 0
		for _, name := range slices.Sorted(maps.Keys(files)) {
			for seed := range longtest.Pick(4, 20) {
				t.Run(fmt.Sprint(name, " open=", open, " ", seed), func(t *testing.T) {
					dir := t.TempDir()
					require.NoError(t, os.Mkdir(filepath.Join(dir, currentName), 0o700))
					for name, data := range files {
						require.NoError(t, os.WriteFile(filepath.Join(dir, currentName, name), data, 0o600))
					}
					damage := sync.OnceFunc(func() { damageFile(t, filepath.Join(dir, currentName, name), files[name], older[name], seed) })
					for range 2 {
						if !open {
							damage()
						}
						d, err := Open(dir, Options{CacheBytes: 1, stepBytes: 1})
						if err == nil {
							damage()
							err = readAllWays(t, d, seed)
							d.Close()
						}
						if err != nil {
							stops++
							require.ErrorContains(t, remedy.Advise(err, remedy.Replica{}), "move the directory "+dir)
						}
					}
				})
			}
		}
		require.Positive(t, stops)
	}
}

func filesOf(t *testing.T, mem *vfs.MemFS) map[string][]byte {
	names, err := mem.List(pebbleDir)
	require.NoError(t, err)
	files := map[string][]byte{}
	for _, name := range names {
		if f, err := mem.Open(pebbleDir + name); err == nil { // Pebble may just have removed it
			files[name], err = io.ReadAll(f)
			require.NoError(t, cmp.Or(err, f.Close()))
		}
	}
	return files
}

func damageFile(t *testing.T, path string, data, older []byte, seed int) {
	rng := rand.New(rand.NewPCG(uint64(seed), 1))
	switch data = bytes.Clone(data); {
	case seed == 0 || len(data) == 0:
		require.NoError(t, os.RemoveAll(path))
		return
	case seed == 1:
		data = older
	case seed%2 == 0:
		data = data[:rng.IntN(len(data))]
	default:
		data[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
	}
	require.NoError(t, os.WriteFile(path, data, 0o600))
}

func TestEntryChangedThroughPebble(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		mem := vfs.NewMem()
		d := openAt(t, mem, 3)
		require.NoError(t, d.pebble.Set([]byte("changed"), []byte("wrong"), pebble.Sync))
		if snapshot {
			require.NoError(t, advanceTo(d, 4), "overwriting the entry must not hide that it was wrong")
			var b bytes.Buffer
			write, err := d.Freeze()
			require.NoError(t, cmp.Or(err, write(&b)))
			_, _ = d.Verify(&b)
			require.ErrorIs(t, d.Err(), ErrDamaged)
		}
		require.NoError(t, d.Close())
		stepBytes := scrubStepBytes // the first step covers a small state
		if snapshot {
			stepBytes = 1 // the damage is on record
		}
		_, err := openWithStep(mem, stepBytes)
		require.ErrorIs(t, err, ErrDamaged)

		require.NoError(t, mem.RemoveAll(mountPoint))
		require.NoError(t, openAt(t, mem, 1).Close())
	}
}

func TestFrozenSnapshotBesideCloseAndRestore(t *testing.T) {
	want, other := snapshotAt(t, 2), snapshotAt(t, 6)
	for _, end := range []func(*DB) error{(*DB).Close, func(d *DB) error { return d.Restore(bytes.NewReader(other)) }} {
		d := openAt(t, vfs.NewMem(), 2)
		begun, _ := d.Freeze()
		late, _ := d.Freeze()
		r, w := io.Pipe()
		go func() { w.CloseWithError(begun(w)) }()
		_, _ = r.Read(make([]byte, 1))
		ended := make(chan error)
		go func() { ended <- end(d) }()

		rest, err := io.ReadAll(r)
		require.NoError(t, cmp.Or(err, <-ended))
		require.Equal(t, want[1:], rest)
		require.ErrorIs(t, late(io.Discard), fs.ErrClosed)
		require.NoError(t, d.Close())
	}
}

func FuzzRestore(f *testing.F) {
	valid := snapshotAt(f, 2)
	f.Add(valid)
	f.Add(append(bytes.Clone(valid), 0))
	f.Add([]byte(snapshotMagic + "\xff\xff\xff\xff\xff\xff\xff\xff\x7f"))
	f.Add(bytes.Replace(valid, []byte("added"), []byte("wrong"), 1))
	f.Add(bytes.Replace(valid, []byte("k1"), []byte("k0"), 1))
	f.Add(valid[:len(valid)-1])
	f.Fuzz(func(t *testing.T, snapshot []byte) {
		d := openAt(t, vfs.NewMem(), 1)
		defer d.Close()
		summary, invalid := d.Verify(bytes.NewReader(snapshot))
		require.Equal(t, invalid, d.Restore(bytes.NewReader(snapshot)))
		require.NoError(t, d.Check())
		if invalid == nil {
			require.Equal(t, summary.Digest, d.hash.digest())
		} else {
			require.EqualValues(t, 1, d.Seq())
			require.NoError(t, rangeAll(t, d))
		}
	})
}

// A download that ends like the database's own last snapshot does not condemn it.
func TestDownloadDamagesNothing(t *testing.T) {
	d := openAt(t, vfs.NewMem(), 3)
	write, err := d.Freeze()
	require.NoError(t, err)
	var own bytes.Buffer
	require.NoError(t, write(&own))
	forged := append(append([]byte(snapshotMagic), 0), own.Bytes()[own.Len()-binary.Size(Summary{}):]...)

	_, err = d.Verify(bytes.NewReader(forged))

	require.ErrorIs(t, err, errMismatch)
	require.NoError(t, d.Err())
}
