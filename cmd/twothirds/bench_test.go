package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestBench(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	stdout, stderr, code := program(t, "bench", "--class", "A", "--clients", "2", "--outstanding", "2", "--for", "300ms", "--warm", "0",
		"--json", "--out", dir, "--dir", dir)
	require.Zero(t, code, stderr)
	var r benchmarks.Result
	require.NoError(t, json.Unmarshal([]byte(stdout), &r))
	require.Positive(t, r.Acknowledged)
	require.Equal(t, r.Submitted, r.Acknowledged)
	require.Positive(t, r.Cost.System.CPU, "replicas are processes of their own")
	require.Less(t, r.Cost.BusiestCPU, r.Cost.System.CPU)
	require.Equal(t, runtime.GOOS == "linux", r.Cost.BusiestCPU > 0)
	require.Empty(t, r.Unsafe)
	require.Empty(t, r.Behind)
	files, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	require.NoError(t, err)
	require.Len(t, files, 3, "results, and nothing of the run")
	for _, f := range files {
		b, err := os.ReadFile(f)
		require.NoError(t, err)
		require.NotEmpty(t, b)
	}
}

func TestBenchUsage(t *testing.T) {
	longtest.Slow(t)
	for _, args := range []string{
		"--fault flood", "--clients 0", "--json --bench", "--link udp",
		"--reads 1.5", "--keys 1", "--reads 1 --payload 8", "--reads 1 --class C", "--for 1s --fault two-primaries --link memory --log memory",
	} {
		_, stderr, code := program(t, append([]string{"bench"}, strings.Fields(args)...)...)
		require.Equal(t, cli.ExitUsage, code, "%s: %s", args, stderr)
	}
}
