package genesis_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// An epochs.toml is accepted only if each certificate follows from the genesis and those before it (spec G6).
func TestReadEpochsVerifiesTheHistory(t *testing.T) {
	c := certtest.New("bank", 1).Replace(128, 1).Replace(256, 1)
	own := genesis.FormatHistory(c.Epochs)
	foreign := genesis.FormatHistory(certtest.New("other", 1).Replace(128, 1).Replace(256, 1).Epochs)
	file := func(first, second string) string { return fmt.Sprintf("certificates = [%q, %q]\n", first, second) }
	path := filepath.Join(t.TempDir(), "genesis.toml")
	read := func(text string) (*message.Epochs, error) {
		require.NoError(t, os.WriteFile(genesis.EpochsFile(path, &c.Genesis), []byte(text), 0o600))
		return genesis.ReadEpochs(path, &c.Genesis)
	}

	history, err := read(file(own[0], own[1]))
	require.NoError(t, err)
	require.Equal(t, c.Epochs.Members().Digest(), history.Members().Digest())

	history, err = read("certificates = []\n")
	require.NoError(t, err)
	require.Zero(t, history.Epoch())

	for name, text := range map[string]string{
		"empty":          "",
		"only a comment": "# The members have not changed.\n",
		"foreign first":  file(foreign[0], own[1]),
		"foreign second": file(own[0], foreign[1]),
		"swapped":        file(own[1], own[0]),
		"cut":            file(own[0], own[1][:40]),
		"not base64":     file(own[0], own[1]+"!"),
		"not TOML":       file(own[0], own[1]) + "[",
	} {
		_, err := read(text)
		require.Error(t, err, name)
	}
}

func TestHistoryWithoutAFile(t *testing.T) {
	c, path := certtest.New("bank", 1), filepath.Join(t.TempDir(), "genesis.toml")

	history, err := genesis.ReadEpochs(path, &c.Genesis)
	require.NoError(t, err)
	require.Zero(t, history.Epoch())

	_, err = genesis.ReadEpochsFile(genesis.EpochsFile(path, &c.Genesis), &c.Genesis)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestInvalidGenesisHasNoHistory(t *testing.T) {
	_, err := genesis.ParseHistory(new(message.Genesis), nil)

	require.Error(t, err)
}
