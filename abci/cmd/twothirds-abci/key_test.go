package main

import (
	"encoding/base64"
	"encoding/hex"
	"testing"

	"github.com/cometbft/cometbft/privval"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestKeyConvertsAValidatorKey(t *testing.T) {
	t.Chdir(t.TempDir())
	pv := privval.GenFilePV("key.json", "state.json")
	pv.Save()
	privval.GenFilePV("other.json", "state.json").Save()
	public := pv.Key.PubKey.Bytes()

	require.Equal(t, hex.EncodeToString(public)+"\n", succeed(t, "key key.json --out key.pem --hex"))

	for line, want := range map[string]string{
		"other.json --out key.pem": "exists",
		"state.json":               "has no Ed25519 priv_key",
		hex.EncodeToString(public) + " --out new.pem": "needs a private key",
	} {
		code, out := execute(t, "key "+line)
		require.Equal(t, cli.ExitUsage, code, line)
		require.Contains(t, out, want)
	}
	require.Equal(t, base64.StdEncoding.EncodeToString(public)+"\n", succeed(t, "key key.pem"))
}
