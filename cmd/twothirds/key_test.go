package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key.pem")
	made, _, code := program(t, "key", "--out", path)
	require.Zero(t, code)
	key, err := crypto.LoadKey(path)
	require.NoError(t, err)
	require.Equal(t, crypto.FormatPublic(key.Public())+"\n", made)
	shown, _, code := program(t, "key", path)
	require.Zero(t, code)
	require.Equal(t, made, shown)

	before, err := os.ReadFile(path)
	require.NoError(t, err)
	_, errs, code := program(t, "key", "--out", path)
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errs, "never overwritten")
	after, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, before, after)

	none := filepath.Join(t.TempDir(), "none.pem")
	_, errs, code = program(t, "key", none)
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errs, "twothirds key --out")
	require.NoFileExists(t, none, "a mistyped name must not create a key")

	require.NoError(t, os.WriteFile(none, []byte(strings.Replace(string(before), "PRIVATE", "OPENSSH PRIVATE", 2)), 0o600))
	_, errs, code = program(t, "key", none)
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errs, "OpenSSH")
}
