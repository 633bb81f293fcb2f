//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// inBenchDir changes to a directory with the file ops, and with this program as app.
func inBenchDir(t *testing.T) {
	t.Chdir(t.TempDir())
	exe, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, os.Symlink(exe, "app"))
	require.NoError(t, os.WriteFile("ops", []byte("one\ntwo\n"), 0o600))
}

func benchResult(t *testing.T, flags string) (r benchmarks.Result) {
	stdout, stderr, code := program(t, strings.Fields("bench --signed --json --outstanding 2 --warm 0 "+flags)...)
	require.Zero(t, code, stderr)
	require.NotContains(t, stderr, "UNSIGNED")
	require.NoError(t, json.Unmarshal([]byte(stdout), &r))
	require.Positive(t, r.Acknowledged)
	return r
}

func TestBenchApp(t *testing.T) {
	longtest.Only(t)
	inBenchDir(t)
	r := benchResult(t, "--clients 2 --app ./app --ops ops --queries ops --reads 0.5 --ordered-reads --for 1500ms --fault killed-primary")
	require.Equal(t, []int{0}, r.Fault.Replicas)
	require.NotContains(t, r.Unchecked, "record")
	require.NotContains(t, r.Unknown, "syncs")
	require.Zero(t, r.Ordered)

	_, stderr, code := program(t, strings.Fields("bench --signed=false --app ./app --ops ops --dir . -- node --wrong")...)
	require.Equal(t, cli.ExitFailed, code)
	require.Regexp(t, "(?s)UNSIGNED.*stopped.*--wrong.*remain in", stderr)
}

func TestBenchSignedUsers(t *testing.T) {
	longtest.Only(t)
	auction, err := filepath.Abs("../../examples/released/auction")
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"name": "shop",
		"lots": `{"title": "lot {user}", "reserve": 5}`, // only the newest version knows the reserve
		"bids": `{"lot": {user}, "amount": {n}}`,
		"low":  `{"lot": {user}, "amount": 5}`,
	} {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	flags := "--app " + auction + " --initial-data name --sign-for shop --users 20 --setup lots --clients 1 "

	r := benchResult(t, flags+"--ops bids --for 1500ms --fault killed-primary")
	require.Positive(t, r.Work.Succeeded)
	require.EqualValues(t, r.Acknowledged, r.Work.Succeeded+r.Work.Refused) // a delayed bid can be outbid

	stdout, stderr, code := program(t, strings.Fields("bench --json --warm 0 --ops low --for 100ms "+flags)...)
	require.Equal(t, 1, code, stderr)
	r = benchmarks.Result{}
	require.NoError(t, json.Unmarshal([]byte(stdout), &r))
	require.EqualValues(t, r.Acknowledged, r.Work.Refused)
	require.Contains(t, r.Work.Warning, "NO WORK WAS DONE")
}

func TestBenchRunningCluster(t *testing.T) {
	longtest.Slow(t)
	inBenchDir(t)
	public, stderr, code := program(t, "key")
	require.Zero(t, code, stderr)
	listKey := func(dir string) error {
		for id := range 4 {
			path := fmt.Sprintf("%s/replica%d/node.toml", dir, id)
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(path, fmt.Appendf(text, "client_keys = [%q]\n", strings.TrimSpace(public)), 0o600))
		}
		return nil
	}
	c, err := harness.Open(t.Context(), harness.Config{Replicas: 4, Prepare: listKey})
	require.NoError(t, err)
	defer c.Close(false)
	for id := range 4 {
		require.NoError(t, c.Start(id))
	}

	load := " --setup ops --ops ops --for 100ms --genesis " + c.Genesis()
	for flags, want := range map[string]string{
		"":                     "pass a listed key with --client-key",
		"--client-key key.pem": "2 clients need as many keys",
		"--client-key key.pem --client-key ./key.pem": "key.pem and ./key.pem hold the same key",
	} {
		_, stderr, code = program(t, strings.Fields("bench --clients 2 "+flags+load)...)
		require.Equal(t, cli.ExitUsage, code, stderr)
		require.Contains(t, stderr, want)
	}

	r := benchResult(t, "--clients 1 --client-key key.pem"+load)
	require.NotEmpty(t, r.Unchecked)
	require.Subset(t, r.Unknown, []string{"cpu_ns", "syncs", "resident_bytes"})
}

func TestBenchRefusesBeforeItStarts(t *testing.T) {
	longtest.Slow(t)
	inBenchDir(t)
	for flags, want := range map[string]string{
		"--app false":                                               "--app needs --ops",
		"--app false --ops missing":                                 "missing",
		"--app false --ops ops --class C":                           "remove --class",
		"--app false --ops ops --reads 1":                           "queries",
		"--app false --ops ops --fault slow-primary":                "twothirds_adversary",
		"--app false --ops ops --fault two-primaries":               "exceeds f",
		"--app false --ops ops --fault member-flood --signed=false": "needs signed requests",
		"--app false --ops ops --regions 1ms --loss 1":              "needs --namespaces",
		"--genesis g --ops ops --fault killed-primary":              "--fault does not apply",
		"--app false --ops ops --users 5":                           "--users needs --sign-for",
		"--app false --ops ops --setup /dev/null":                   "no lines",
		"--fault lying-relays --no-dispersal":                       "remove --no-dispersal",
		"stray":                                                     "unexpected argument",
	} {
		_, stderr, code := program(t, strings.Fields("bench "+flags)...)
		require.Equal(t, cli.ExitUsage, code, "%s: %s", flags, stderr)
		require.Contains(t, stderr, want)
	}
}
