package wal_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// irregularFiles make files that are not regular.
var irregularFiles = map[string]func(path string) error{
	"pipe":      func(path string) error { return syscall.Mkfifo(path, 0o600) },
	"device":    func(path string) error { return os.Symlink(os.DevNull, path) },
	"directory": func(path string) error { return os.Mkdir(path, 0o700) },
}

// twoSegments returns the directory of a log whose segments each have one entry.
func twoSegments(t *testing.T) string {
	dir := t.TempDir()
	for i, open := range []func(string, wal.Options) (*wal.Log, error){wal.Create, wal.Open} {
		l, err := open(dir, wal.Options{SegmentBytes: 4 << 10})
		require.NoError(t, err)
		require.NoError(t, l.Write([]storage.Record{{Index: uint64(i + 1), Data: []byte("entry")}}))
		require.NoError(t, l.Close())
	}
	return dir
}

func TestIrregularSegmentIsDamage(t *testing.T) {
	for kind, create := range irregularFiles {
		for number, want := range map[uint64]error{1: nil, 2: storage.ErrCorrupt} {
			dir := twoSegments(t)
			path := filepath.Join(dir, wal.SegmentName(number))
			require.NoError(t, os.Remove(path))
			require.NoError(t, create(path))

			r, err := wal.NewReader(dir, wal.Options{})
			require.NoError(t, err)
			var found []error
			for _, err := range r.All() {
				found = append(found, err)
			}
			damage := &storage.CorruptError{Segment: number, Reason: "the segment is not a regular file"}
			require.ElementsMatch(t, []error{nil, damage}, found, kind)

			l, err := wal.Open(dir, wal.Options{SkipDamaged: true})
			require.ErrorIs(t, err, want, kind)
			if err == nil {
				require.Equal(t, []error{damage}, l.Damage(), kind)
				require.NoError(t, l.Truncate(2))
				require.NoFileExists(t, path)
				require.NoError(t, l.Close())
			}
		}
	}
}

func TestIrregularFileIsDamage(t *testing.T) {
	dir := t.TempDir()
	l, err := wal.Create(dir, wal.Options{})
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "files"), 0o700))
	for kind, create := range irregularFiles {
		require.NoError(t, create(filepath.Join(dir, "files", kind)))

		_, err := l.OpenFile(kind)

		require.ErrorIs(t, err, storage.ErrCorrupt, kind)
		require.NoError(t, l.RemoveFile(kind))
	}
}
