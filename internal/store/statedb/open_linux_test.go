package statedb

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/limits/limitstest"
	"github.com/twothirds-bft/twothirds/storage"
)

func TestOpenWithMoreTablesThanDescriptors(t *testing.T) {
	const tables = 80
	dir := t.TempDir()
	d, err := Open(dir, Options{})
	require.NoError(t, err)
	require.NoError(t, d.closeCurrent())
	o := d.pebbleOptions()
	for level := range o.TargetFileSizes {
		o.TargetFileSizes[level] = 1
	}
	d.pebble, err = pebble.Open(d.path(currentName), o)
	require.NoError(t, err)
	d.batch = d.pebble.NewBatch()
	for i := range tables {
		_, err = d.Put(fmt.Sprint("k", i), make([]byte, tableBlockBytes))
		require.NoError(t, err)
	}
	require.NoError(t, advanceTo(d, 1))
	require.NoError(t, d.pebble.Flush())
	require.NoError(t, d.Close())
	files, _ := filepath.Glob(d.path("db/*.sst"))
	require.GreaterOrEqual(t, len(files), tables)

	limitstest.Descriptors(t, 64)
	d, err = Open(dir, Options{})
	require.NoError(t, err)
	require.NoError(t, d.Check())
	require.NoError(t, d.Close())
}

func TestLockedState(t *testing.T) {
	dir := t.TempDir()
	d, err := Open(dir, Options{})
	require.NoError(t, err)
	defer d.Close()

	_, err = Open(dir, Options{})
	require.ErrorIs(t, err, storage.ErrLocked)
	require.ErrorIs(t, explainLock(dir, syscall.EAGAIN), storage.ErrLocked, "another process holds it")
	require.NotErrorIs(t, explainLock(dir, &fs.PathError{Op: "open", Err: syscall.EACCES}), storage.ErrLocked)
}
