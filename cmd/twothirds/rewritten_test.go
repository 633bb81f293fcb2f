package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/configfile/configtest"
)

// A gateway.toml has the same meaning in every valid TOML notation, and mistakes are refused.
func TestGatewayWrittenAgain(t *testing.T) {
	file := filepath.Join(written(t), "gateway", "gateway.toml")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	configtest.TOML(t, string(text), func(text []byte) (any, error) {
		require.NoError(t, os.WriteFile(file, text, 0o600))
		return loadGateway(file)
	})
}

func TestTallyWrittenAgain(t *testing.T) {
	dir := t.TempDir()
	_, errs, code := program(t, "simulate", "--seeds", "1..3", "--out", dir)
	require.Zero(t, code, errs)
	text, err := configfile.Open(filepath.Join(dir, "hunt.json"), configfile.Large)
	require.NoError(t, err)
	file := filepath.Join(dir, "again.json")
	configtest.JSON(t, string(text), func(text []byte) (any, error) {
		require.NoError(t, os.WriteFile(file, text, 0o600))
		return readTally(file)
	})
	require.NoError(t, os.WriteFile(file, text, 0o600))
	_, err = mergeTallies([]string{filepath.Join(dir, "hunt.json"), file})
	require.ErrorContains(t, err, "would count twice")
}
