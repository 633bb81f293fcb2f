package twothirds_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

// mainEnv makes the test binary run ExampleMain.
const mainEnv = "TWOTHIRDS_TEST_MAIN"

// sourceDir is set before TestMain changes the directory.
var sourceDir, _ = os.Getwd()

func TestMainLinksNoAdversary(t *testing.T) {
	longtest.Slow(t)
	out, err := exec.CommandContext(t.Context(), "go", "list", "-C", sourceDir, "-deps", "./examples/counter").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "twothirds/internal/server/cli\n")
	require.NotRegexp(t, `twothirds/(adversary|benchmarks|internal/lab/inject)`, string(out))
}

// A development replica survives SIGHUP, stops gracefully, and has its state in the next run.
func TestMainAsProcess(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no SIGHUP")
	}
	t.Chdir(t.TempDir())
	t.Setenv(mainEnv, "1")
	exe, err := os.Executable()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for i, line := range []string{"--dev", "node -dev -learn=false -bootstrap=false"} {
		cmd := exec.CommandContext(ctx, exe, strings.Fields(line+" -greeting -learn")...)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		cmd.Stderr = cmd.Stdout
		p, err := harness.StartProcess(cmd, harness.ProcessOptions{})
		require.NoError(t, err)
		lines, seen := bufio.NewScanner(out), ""
		await := func(text string) {
			for !strings.Contains(seen, text) {
				require.True(t, lines.Scan(), "no %q in:\n%s", text, seen)
				seen += lines.Text() + "\n"
			}
		}
		await("replica 0 says -learn")
		await(fmt.Sprintf("result %d, error <nil>", 2*i+1))
		if i == 0 {
			await(`twothirds.Dial("twothirds-dev/genesis.toml", client.Config{})`)
		}
		require.NoError(t, p.Signal(syscall.SIGHUP))
		await("client settings reloaded")
		c, err := twothirds.Dial("twothirds-dev/genesis.toml", client.Config{})
		require.NoError(t, err)
		_, err = c.Do(ctx, []byte("add one"))
		require.NoError(t, errors.Join(err, c.Close()))
		require.NoError(t, p.Stop())
	}
}
