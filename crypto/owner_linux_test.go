package crypto_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
)

// asNobody runs f with the rights of a user and a group that own no files.
func asNobody(t *testing.T, f func()) {
	const id = 65534
	runtime.LockOSThread() // these rights belong to the thread
	defer runtime.UnlockOSThread()
	require.NoError(t, syscall.Setfsgid(id))
	require.NoError(t, syscall.Setfsuid(id))
	defer func() {
		require.NoError(t, syscall.Setfsuid(os.Getuid()))
		require.NoError(t, syscall.Setfsgid(os.Getgid()))
	}()
	f()
}

// Kubernetes (fsGroup) and systemd (LoadCredential) mount a key owned by root and readable by the group of the process.
func TestLoadKeyThatIsMountedForTheGroup(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can make the files of another")
	}
	dir := t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	path := filepath.Join(dir, "key.pem")
	require.NoError(t, crypto.SaveKey(path, generate(t)))
	require.NoError(t, os.Chown(path, 0, 65534))
	for mode, want := range map[fs.FileMode]error{
		0o440: nil, 0o640: nil, 0o660: nil, 0o400: fs.ErrPermission, 0o444: crypto.ErrKeyReadable, 0o644: crypto.ErrKeyReadable,
	} {
		require.NoError(t, os.Chmod(path, mode))
		var err error
		asNobody(t, func() { _, err = crypto.LoadKey(path) })
		require.ErrorIs(t, err, want, "%o", mode)
		if errors.Is(want, crypto.ErrKeyReadable) {
			require.ErrorContains(t, err, "where the file is created or mounted")
		}
		_, err = crypto.LoadKey(path)
		if mode&0o077 != 0 {
			require.ErrorIs(t, err, crypto.ErrKeyReadable, "%o: its owner can fix it", mode)
		} else {
			require.NoError(t, err, "%o", mode)
		}
	}
}
