package disk_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/disk"
)

// An edit survives a power failure, whether or not the crash applies the unsynced changes that came before it.
func TestEditsAreDurable(t *testing.T) {
	for choice := range uint64(2) {
		d := disk.New(func(string, uint64) uint64 { return choice })
		open, err := d.Create("changed")
		require.NoError(t, err)
		_, err = open.WriteAt([]byte("unsynced"), 0)
		require.NoError(t, err)
		_, err = d.Create("deleted")
		require.NoError(t, err)

		d.Delete("deleted")
		d.SetContent("changed", []byte("new"))
		d.SetContent("created", []byte("copy"))
		size, err := open.Size()
		require.NoError(t, err)
		require.EqualValues(t, 3, size)

		d.Crash()
		names, err := d.List(".")
		require.NoError(t, err)
		require.Equal(t, []string{"changed", "created"}, names)
		require.Equal(t, "new", string(d.Content("changed")))
		require.Nil(t, d.Content("deleted"))
	}
}

func TestLeaveFree(t *testing.T) {
	d := disk.New(func(string, uint64) uint64 { return 0 })
	d.SetContent("old", make([]byte, 100))
	f, err := d.Create("new")
	require.NoError(t, err)

	d.LeaveFree(10)
	require.NoError(t, f.Preallocate(0, 10))
	require.ErrorIs(t, f.Preallocate(0, 11), syscall.ENOSPC)
	d.LeaveFree(-1)
	require.NoError(t, f.Preallocate(0, 11))
}
