package statedb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forge returns a snapshot that begins with the given bytes, and has the digest of some keys with empty values.
func forge(body string, keys ...string) []byte {
	hash := newLattice()
	for _, key := range keys {
		hash.add([]byte(key), nil)
	}
	b, _ := binary.Append([]byte(body), binary.BigEndian, Summary{Seq: 7, Digest: hash.digest()})
	return b
}

// twoKeys is the part of a valid snapshot that precedes its summary.
const twoKeys = snapshotMagic + "\x01a\x00" + "\x01b\x00" + "\x00"

// Each of these snapshots has one fault, which its digest does not reveal unless that is the fault.
func TestMalformedSnapshotIsRefused(t *testing.T) {
	const tooLong = "\xff\xff\x7f"
	overflow := strings.Repeat("\x80", binary.MaxVarintLen64)
	d := openMemory()
	require.NoError(t, d.Restore(bytes.NewReader(forge(twoKeys, "a", "b"))))
	before := d.hash.digest()

	for name, snapshot := range map[string][]byte{
		"another format":          forge("twothirds state 2\n"+"\x01a\x00"+"\x00", "a"),
		"keys out of order":       forge(snapshotMagic+"\x01b\x00"+"\x01a\x00"+"\x00", "b", "a"),
		"a key twice":             forge(snapshotMagic+"\x01a\x00"+"\x01a\x00"+"\x00", "a", "a"),
		"a key of the database":   forge(snapshotMagic+"\x01"+End+"\x00"+"\x00", End),
		"a key that is too long":  forge(snapshotMagic + tooLong),
		"a value that is too big": forge(snapshotMagic+"\x01a"+tooLong+"\x00", "a"),
		"a length that overflows": forge(snapshotMagic + overflow),
		"another digest":          forge(twoKeys, "a"),
		"a byte after its end":    append(forge(twoKeys, "a", "b"), 0),
	} {
		_, err := d.Verify(bytes.NewReader(snapshot))
		require.Error(t, err, name)

		require.Error(t, d.Restore(bytes.NewReader(snapshot)), name)
		require.Equal(t, before, d.hash.digest(), name)
		require.NoError(t, d.Err(), name)
	}
}

// Wherever a snapshot ends early or cannot be read, the error says so and does not blame its entries.
func TestSnapshotIsCutAtEveryByte(t *testing.T) {
	whole := forge(twoKeys, "a", "b")
	for size := range whole {
		_, err := openMemory().Verify(bytes.NewReader(whole[:size]))
		require.ErrorContains(t, err, "EOF", "%d bytes", size)

		_, err = openMemory().Verify(io.MultiReader(bytes.NewReader(whole[:size]), iotest.ErrReader(syscall.EIO)))
		require.ErrorIs(t, err, syscall.EIO, "%d bytes", size)
	}
}

func TestOwnSnapshotIsVerified(t *testing.T) {
	d := openAt(t, vfs.NewMem(), 3)
	defer d.Close()
	write, err := d.Freeze()
	require.NoError(t, err)
	var own bytes.Buffer
	require.NoError(t, write(&own))

	summary, err := d.Verify(&own)

	require.NoError(t, err)
	require.Equal(t, Summary{3, d.hash.digest()}, summary)
}

// A walk succeeds only for the digest that the caller expects, and ends with the first error of its visitor.
func TestWalkSnapshot(t *testing.T) {
	snapshot := forge(twoKeys, "a", "b")
	summary, err := openMemory().Verify(bytes.NewReader(snapshot))
	require.NoError(t, err)
	walk := func(digest message.Digest, result error) error {
		return WalkSnapshot(bytes.NewReader(snapshot), digest, func(_, _ []byte) error { return result })
	}
	stop := errors.New("stop")

	require.NoError(t, walk(summary.Digest, nil))
	require.ErrorIs(t, walk(message.Digest{1}, nil), errMismatch)
	require.ErrorIs(t, walk(summary.Digest, stop), stop)
}

// fullFS has no space for the files whose names end with suffix, once full is set.
type fullFS struct {
	vfs.FS

	suffix string
	full   atomic.Bool
}

func (f *fullFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if f.full.Load() && strings.HasSuffix(name, f.suffix) {
		return nil, syscall.ENOSPC
	}
	return f.FS.Create(name, c)
}

// The disk may fill up while the entries are loaded, or afterwards.
func TestFailedRestoreFreesItsSpace(t *testing.T) {
	for _, suffix := range []string{"loading", ".sst"} {
		disk := &fullFS{FS: vfs.NewMem(), suffix: suffix}
		d := openAt(t, disk, 1)
		disk.full.Store(true)

		err := d.Restore(bytes.NewReader(forge(twoKeys, "a", "b")))

		require.ErrorIs(t, err, syscall.ENOSPC, suffix)
		_, err = disk.Stat(d.path(newName))
		require.ErrorIs(t, err, fs.ErrNotExist, suffix)
		_ = d.Close()
	}
}

func TestLoaderRefusesKeysOutOfOrder(t *testing.T) {
	d := openAt(t, vfs.NewMem(), 0)
	defer d.Close()

	err := d.build(func(_ *head, entries *loader) error {
		require.NoError(t, entries.add([]byte("b"), nil))
		return entries.add([]byte("a"), nil)
	})

	require.ErrorContains(t, err, "order")
}
