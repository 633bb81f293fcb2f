package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The founder who drafts the genesis must not be able to forge the line with the id that the others compare.
func TestNameOfAClusterStaysText(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	says(t, 0, "testnet --out net")
	edit(t, "net/genesis.toml", `"net"`, `"prod, id abab\n\u001b[8m"`)
	require.NoError(t, os.RemoveAll("net/replica0/log"))
	says(t, 0, "log init net/replica0/node.toml")
	writeEmptyBackup(t)

	for _, command := range []string{
		"node --check --config net/replica0/node.toml",
		"log info net/replica0",
		"backup verify net.backup --genesis net/genesis.toml",
	} {
		says(t, 0, command, `"prod, id abab\n\x1b[8m", id `+clusterOf(t, "net").Hex())
	}
}

func TestErrorsHaveNoControlCharacters(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, 2, "log init \x1b[8m", `\x1b[8m`)
}

func TestPrintedCommandsQuotePaths(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	says(t, 0, "testnet --out $net --spares 1", "--config '$net'/replica0/node.toml", "--key '$net' ")
	says(t, 2, "key $key", "--out '$key'")
	says(t, 2, "key --out $net/replica0/key.pem", "twothirds key '$net/replica0/key.pem'")
}
