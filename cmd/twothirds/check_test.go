package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// written writes the configuration of a new cluster and returns its directory.
func written(t *testing.T) (dir string) {
	dir = filepath.Join(t.TempDir(), "net")
	require.NoError(t, (&testnetConfig{replicas: 4, out: dir, host: "127.0.0.1", port: 7600, adminPort: 7700, redisPort: 7379, interval: 128}).write())
	return dir
}

func edit(t *testing.T, path, old, text string) {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(b), old)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(b), old, text, 1)), 0o600))
}

func TestNodeCheck(t *testing.T) {
	dir := written(t)
	file := filepath.Join(dir, "replica2", "node.toml")
	out, errs, code := program(t, "node", "--check", "--config", file)
	require.Zero(t, code, errs)
	for _, want := range []string{
		"is valid", "127.0.0.1:7602", "127.0.0.1:7702", filepath.Join(dir, "replica2", "log"), "4, of which 1 may be faulty",
		"1.0 GiB of log after compaction",
	} {
		require.Contains(t, out, want)
	}
	require.NotContains(t, out, "--bootstrap")
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "replica2", "log")))
	edit(t, file, `keep = "1GiB"`, "keep = 0")
	out, _, _ = program(t, "node", "--check", "--config", file)
	for _, want := range []string{"--bootstrap", "--learn", "never compacted"} {
		require.Contains(t, out, want)
	}
	require.NoDirExists(t, filepath.Join(dir, "replica2", "log"))

	edit(t, file, "self = 2", "self = 1")
	for _, args := range [][]string{{"--check"}, {"--bootstrap"}} { // starting the replica gives the same error, and writes nothing either
		_, errs, code = program(t, append([]string{"node", "--config", file}, args...)...)
		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, errs, "the key belongs to replica 2")
		require.NoDirExists(t, filepath.Join(dir, "replica2", "log"))
	}
}

// A file for an external signer is valid, but the command cannot run its replica.
func TestNodeCheckWithoutKeyFile(t *testing.T) {
	file := filepath.Join(written(t), "replica2", "node.toml")
	n, err := twothirds.ReadNode(file)
	require.NoError(t, err)
	public := crypto.FormatPublic(n.Key.Public())
	edit(t, file, "\nkey = ", "\n# key = ")
	for _, identity := range []string{"self = 2", fmt.Sprintf("public_key = %q", public)} {
		edit(t, file, "self = 2", identity)
		out, errs, code := program(t, "node", "--check", "--config", file)
		require.Zero(t, code, errs)
		require.Contains(t, out, "a program must pass the signer of "+public)
		require.Regexp(t, `this replica +2\n`, out)
		_, errs, code = program(t, "node", "--config", file)
		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, errs, "docs/keys.md")
	}
}

func TestGatewayCheck(t *testing.T) {
	dir := written(t)
	file := filepath.Join(dir, "gateway", "gateway.toml")
	out, errs, code := program(t, "gateway", "--check", "--config", file)
	require.Zero(t, code, errs)
	for _, want := range []string{"is valid", "127.0.0.1:7379, for this machine", "3s", "127.0.0.1:7603", "4, of which 1 may be faulty"} {
		require.Contains(t, out, want)
	}
	require.NoError(t, os.Remove(filepath.Join(dir, "gateway", "key.pem")))
	_, errs, code = program(t, "gateway", "--check", "--config", file)
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errs, "twothirds key --out")
}

func TestGatewayCheckRefusesWhatTheStartRefuses(t *testing.T) {
	for lines, want := range map[string]string{
		`key = "../replica1/key.pem"`:               "belongs to replica 1",
		"key = 'key.pem'\nadmin = '127.0.0.1:7379'": "different ports",
	} {
		file := filepath.Join(written(t), "gateway", "gateway.toml")
		edit(t, file, `key = "key.pem"`, lines)

		_, errs, code := program(t, "gateway", "--check", "--config", file)

		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, errs, want)
	}
}
