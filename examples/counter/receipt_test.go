package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
)

// A program that has only the genesis file verifies a proof after all replicas have stopped. It rejects a forged proof
// and one from another cluster (spec X3).
func TestReceipt(t *testing.T) {
	longtest.Only(t)
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", dir, ".", "./receipt", "./check").CombinedOutput()
	require.NoError(t, err, "%s", out)
	run := func(name string, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, name), args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	require.NoError(t, setuptest.Write(filepath.Join(dir, "net"), 4))
	var replicas []*harness.Process
	for _, name := range []string{"replica0", "replica1", "replica2", "replica3"} {
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "counter"), "-config", filepath.Join("net", name, "node.toml"))
		cmd.Dir, cmd.Stderr = dir, os.Stderr
		r, err := harness.StartProcess(cmd, harness.ProcessOptions{})
		require.NoError(t, err)
		replicas = append(replicas, r)
	}
	said, err := run("receipt")
	require.NoError(t, err, said)
	require.Equal(t, "1\n", said)
	for _, r := range replicas {
		require.NoError(t, r.Kill())
	}
	said, err = run("check")
	require.NoError(t, err, said)
	require.Regexp(t, `^block \d+: "add one" gave "1"\n$`, said)

	file := filepath.Join(dir, "receipt.proof")
	good, err := os.ReadFile(file)
	require.NoError(t, err)
	forged := strings.Replace(string(good), "add one", "add ten", 1)
	require.NoError(t, os.WriteFile(file, []byte(forged), 0o600))
	said, err = run("check")
	require.Error(t, err)
	require.Contains(t, said, "cert: forged")

	require.NoError(t, os.WriteFile(file, good, 0o600))
	require.NoError(t, os.Rename(filepath.Join(dir, "net"), filepath.Join(dir, "before")))
	require.NoError(t, setuptest.Write(filepath.Join(dir, "net"), 4))
	said, err = run("check")
	require.Error(t, err)
	require.Contains(t, said, "cert: proof is from another cluster")
}

// A program that verifies proofs imports neither the engine nor a state machine.
func TestCheckIsSmall(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "./check").Output()
	require.NoError(t, err)
	const module = "github.com/twothirds-bft/twothirds/"
	var ours []string
	for line := range strings.Lines(string(out)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), module); ok {
			ours = append(ours, name)
		}
	}
	require.Equal(t, []string{
		"internal/base/durable", "internal/base/quote", "internal/base/secretfile", "crypto", "internal/base/longhash", "pbft/quorum", "pbft/message",
		"internal/base/founding", "internal/base/configfile", "internal/base/genesis", "internal/base/readproof", "cert", "examples/counter/check",
	}, ours)
}
