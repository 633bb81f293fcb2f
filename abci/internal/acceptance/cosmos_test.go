//go:build linux

package acceptance

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/guidetest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
)

// TestCosmosGuide follows docs/cosmos.md with the program that WASMD names. Before and after the guide's upgrade, CosmJS
// pays from the account of the guide's user. The test checks the recipient's balance, that a search by events finds each
// payment once, and that the load does not raise the inflation. Its wasmd-v2 has an upgrade handler that changes nothing.
//
// Three more things have worked once, but no test repeats them: a fifth validator that joins, a new member that restores
// the SDK's snapshot, and a genesis that was exported from a chain on CometBFT. systemd has run only the units' rules for
// restarts, with stand-ins for both programs.
func TestCosmosGuide(t *testing.T) {
	wasmd := os.Getenv("WASMD")
	if wasmd == "" {
		t.Skip("this test needs wasmd; run 'make cosmos'")
	}
	page, err := os.ReadFile("../../../docs/cosmos.md")
	require.NoError(t, err)
	client := npmtest.Install(t, "cosmjs")
	npmtest.Run(t, client, "run", "lint")
	npmtest.Run(t, client, "run", "build")
	path := cosmosPath(t, wasmd)
	ports := cosmosPorts(t)
	t.Setenv("HOME", t.TempDir()) // wasmd may create its default directory in spite of --home.

	rounds := 0
	pay := func(ctx context.Context, dir, commands string) {
		if !strings.Contains(commands, "tx bank send") && !strings.Contains(commands, "query upgrade applied") {
			return
		}
		key := outputOf(ctx, t, wasmd, "keys", "export", "ada", "--unarmored-hex", "--unsafe", "--yes",
			"--keyring-backend", "test", "--home", filepath.Join(dir, "ada"))
		t.Log(outputOf(ctx, t, "node", filepath.Join(client, "dist", "payments.js"), ports.Replace("http://127.0.0.1:7809"), key))
		rounds++
	}
	guidetest.Follow(t, []byte(ports.Replace(string(page))), pay, "PATH="+path)
	require.Equal(t, 2, rounds, "the guide no longer has the commands after which CosmJS pays")
}

// cosmosPath returns a PATH that has the guide's programs.
func cosmosPath(t *testing.T, wasmd string) string {
	require.True(t, filepath.IsAbs(wasmd), "WASMD must be an absolute path, and not %q", wasmd)
	dir := t.TempDir()
	outputOf(t.Context(), t, "go", "build", "-C", "../../..", "-buildvcs=false", stripped, "-o", dir, "./cmd/twothirds")
	require.NoError(t, os.Symlink(program(t, "twothirds-abci"), filepath.Join(dir, "twothirds-abci")))
	require.NoError(t, os.Symlink(wasmd, filepath.Join(dir, "wasmd")))
	const next = "#!/bin/sh\nexec env UPGRADE=v2 wasmd \"$@\"\n" // see .ci/wasmd
	require.NoError(t, os.WriteFile(filepath.Join(dir, "wasmd-v2"), []byte(next), 0o700))
	return dir + ":" + os.Getenv("PATH")
}

// cosmosPorts replaces each of the guide's ranges of ten ports with a free one.
func cosmosPorts(t *testing.T) *strings.Replacer {
	ranges := []string{":760", ":770", ":780", ":790", ":791"}
	ports, err := loopback.Listen(10 * (len(ranges) + 1))
	require.NoError(t, err)
	defer ports.Close()
	first := ports[0].Addr().(*net.TCPAddr).Port/10 + 1
	var pairs []string
	for i, prefix := range ranges {
		pairs = append(pairs, prefix, fmt.Sprint(":", first+i))
	}
	return strings.NewReplacer(pairs...)
}

// outputOf runs a command that must succeed, and returns its standard output.
func outputOf(ctx context.Context, t *testing.T, name string, args ...string) string {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = t.Output()
	output, err := cmd.Output()
	require.NoError(t, err, "%s:\n%s", cmd, output)
	return strings.TrimSpace(string(output))
}
