package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestBenchSweep(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	stdout, stderr, code := program(t, "bench", "--link", "memory", "--log", "memory", "--clients", "1,2", "--outstanding", "3,1",
		"--for", "50ms", "--warm", "0", "--out", dir)
	require.Zero(t, code, stderr)
	require.Len(t, strings.Split(strings.TrimSpace(stdout), "\n"), 4, "a line each: %s", stdout)
	files, err := filepath.Glob(filepath.Join(dir, "*", "result.json"))
	require.NoError(t, err)
	require.Len(t, files, 4, "one directory each")
	for i, want := range [][2]int{{1, 3}, {1, 1}, {2, 3}, {2, 1}} { // directories are named after their start time
		b, err := os.ReadFile(files[i])
		require.NoError(t, err)
		var r benchmarks.Result
		require.NoError(t, json.Unmarshal(b, &r))
		require.Equal(t, want, [2]int{r.Load.Clients, r.Load.Outstanding})
		require.Equal(t, 256, r.Load.Payload)
		require.Empty(t, r.Unsafe)
		require.Empty(t, r.Behind)
	}
}

func TestBenchSweepIsCheckedBeforeItBegins(t *testing.T) {
	stdout, stderr, code := program(t, "bench", "--link", "memory", "--log", "memory", "--clients", "1,0", "--for", "50ms", "--warm", "0")
	require.Equal(t, cli.ExitUsage, code, stderr)
	require.Empty(t, stdout)
}

func TestPoints(t *testing.T) {
	s := sweep{replicas: []int{4, 7}, payload: []int{0}, clients: []int{1, 2}, outstanding: []int{8}, rate: []float64{0, 500}}
	var got [][5]float64
	for _, b := range s.points(bench{}, []uint64{3}) {
		got = append(got, [5]float64{float64(b.cluster.Replicas), float64(b.load.Payload), float64(b.load.Clients), float64(b.load.Outstanding), b.load.Rate})
	}
	require.Equal(t, [][5]float64{
		{4, 0, 1, 8, 0}, {4, 0, 1, 8, 500}, {4, 0, 2, 8, 0}, {4, 0, 2, 8, 500},
		{7, 0, 1, 8, 0}, {7, 0, 1, 8, 500}, {7, 0, 2, 8, 0}, {7, 0, 2, 8, 500},
	}, got)
}

func TestSeeds(t *testing.T) {
	s := sweep{seed: []string{"7", "1..3"}}
	seeds, err := s.seeds()
	require.NoError(t, err)
	require.Equal(t, []uint64{7, 1, 2, 3}, seeds)
	for _, bad := range []string{"", "x", "3..1", "1..", "1..1001", "-1"} {
		s.seed = []string{bad}
		_, err := s.seeds()
		require.Error(t, err, bad)
	}
}

// Runs that differ only in their seeds are summarized, separately for each combination of the other flags.
func TestBenchRepeats(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	args := []string{"bench", "--class", "C", "--clients", "2", "--rate", "500,1000", "--seed", "1..3", "--for", "60ms", "--warm", "0"}
	stdout, stderr, code := program(t, append(args, "--fault", "killed-primary", "--out", dir)...)
	require.Zero(t, code, stderr)
	require.Equal(t, 6, strings.Count(stdout, "% retained"), stdout)
	require.Equal(t, 2, strings.Count(stdout, "3 runs:"), stdout)
	require.Less(t, strings.Index(stdout, "3 runs:"), strings.Index(stdout, "1000/s, seed 1, killed-primary"), "after its own runs")
	_, stderr, code = program(t, "report", dir, "--out", filepath.Join(dir, "page"))
	require.Zero(t, code, stderr)
	page, err := os.ReadFile(filepath.Join(dir, "page", "index.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), "of 3 runs")

	stdout, _, _ = program(t, append(args, "--bench")...)
	require.NotContains(t, stdout, "runs:", "benchstat sums up by itself")
}

// Each --regions value is measured. An invalid value is reported before the first measurement.
func TestBenchRegions(t *testing.T) {
	longtest.Slow(t)
	args := strings.Fields("bench --link memory --log memory --clients 1 --outstanding 1 --warm 0 --for 50ms --regions 1ms,world --clients-at 0,2")
	stdout, stderr, code := program(t, args...)
	require.Zero(t, code, stderr)
	for _, point := range []string{"1ms/clients-at=0", "1ms/clients-at=2", "world/clients-at=0", "world/clients-at=2"} {
		require.Equal(t, 1, strings.Count(stdout, "/regions="+point+","), stdout)
	}
	for _, bad := range [][]string{{"--clients-at", "mars"}, {"--regions", "2s"}, {"--loss", "101"}, {"--delay", "1ms"}} {
		stdout, _, code = program(t, append(args, bad...)...)
		require.Equal(t, cli.ExitUsage, code, bad)
		require.Empty(t, stdout, bad)
	}
}
