package main

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// TestMain lets the test binary stand in for the program in child processes.
func TestMain(m *testing.M) {
	if invokedAs(nodeCommand) || invokedAs(gatewayCommand) {
		main()
		return
	}
	m.Run()
}

// small returns the options of a short run, which must leave no files behind.
func small(t *testing.T, args ...string) *options {
	longtest.Only(t)
	t.Parallel()
	o, err := parse(append([]string{"--keys=300", "--rounds=1", "--warm=0s", "--dir", t.TempDir()}, args...))
	require.NoError(t, err)
	t.Cleanup(func() {
		left, err := os.ReadDir(o.dir)
		require.NoError(t, err)
		require.Empty(t, left)
	})
	return o
}

func needEtcd(t *testing.T) {
	if _, err := exec.LookPath("etcd"); err != nil && os.Getenv("CI") == "" {
		t.Skip(err)
	}
}

func TestEachRoundInsertsIntoNewStores(t *testing.T) {
	needEtcd(t)
	o := small(t, "--for=50ms", "--loads=3x4/inserts,3x1/pages", "--rounds=2")
	var out, progress strings.Builder

	require.NoError(t, compare(t.Context(), o, &out, &progress))

	for _, name := range []string{ourName, etcdName} {
		require.Regexp(t, `3x4/inserts +`+name+` +2 `, out.String())
		require.Regexp(t, `3x1/pages +`+name+` +2 `, out.String())
		require.Equal(t, 2, strings.Count(progress.String(), "checking "+name))
	}
	require.NotContains(t, progress.String(), "filling")
	require.NotContains(t, out.String(), "operations failed")
}

func TestEveryRouteStoresItsWrites(t *testing.T) {
	needEtcd(t)
	o := small(t, "--for=50ms", "--loads=3x2/reads,3x1/http,3x1/pages/http,3x2/zipf", "--spread", "--state-memory=8MiB") // A reader begins with a write.
	var out strings.Builder

	require.NoError(t, compare(t.Context(), o, &out, t.Output()))

	require.Regexp(t, `etcd 3\.\d+\.\d+`, out.String())
	require.Regexp(t, `3x2/reads +etcd-spread +1 `, out.String())
	require.Regexp(t, `3x1/http +twothirds-idempotent +1 `, out.String())
	require.Regexp(t, `3x1/pages/http +twothirds-proved +1 `, out.String())
	require.Regexp(t, `3x2/zipf +twothirds +1 `, out.String())
	require.Regexp(t, `twothirds: replica0 [1-9]\d*, .* gateway [1-9]\d*\netcd: etcd0 [1-9]`, out.String())
	require.NotContains(t, out.String(), "operations failed")
	require.Equal(t, 2, strings.Count(out.String(), "all 300 keys have the right values"))
}

// afterTurn is called when a turn is reported.
type afterTurn func()

func (f afterTurn) Write(line []byte) (int, error) {
	if bytes.HasPrefix(line, []byte("round")) {
		f()
	}
	return len(line), nil
}

func TestInterruptKeepsFiguresAndProfiles(t *testing.T) {
	o := small(t, "--for=1s", "--loads=1x1/http", "--etcd=", "--profiles", t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out strings.Builder

	require.ErrorIs(t, compare(ctx, o, &out, afterTurn(cancel)), context.Canceled)

	require.Regexp(t, `1x1/http +twothirds +1 `, out.String())
	require.NotContains(t, out.String(), "right values")
	for _, name := range []string{"replica0", "replica3", "gateway", "clients"} {
		profile, err := os.ReadFile(filepath.Join(o.profiles, "1x1-http", "1", name+".pprof"))
		require.NoError(t, err)
		require.NotEmpty(t, profile)
	}
}

func TestParse(t *testing.T) {
	_, err := parse(nil)
	require.NoError(t, err)
	for args, message := range map[string]string{
		"--loads 16":              "want CLIENTSxOUTSTANDING",
		"--loads 0x1":             "0 clients",
		"--loads 1x1,1x1":         "listed twice",
		"--keys 1000":             "at least 16384",
		"--keys 100000000":        "at most",
		"--rounds 0":              "0 rounds",
		"--for 0s":                "must be positive",
		"--etcd= --spread":        "needs --etcd",
		"--profiles p --for 1.5s": "whole seconds",
		"etcd":                    "unexpected argument",

		"--loads 1x1/pages --keys 99":  "at least 100",
		"--loads 1x1,1x1/inserts":      "must be the first",
		"--loads 1x1/inserts --spread": "omit --spread",
		"--loads 1x1/inserts/zipf":     "omit /zipf",
	} {
		_, err := parse(strings.Fields(args))
		require.ErrorContains(t, err, message, args)
	}
}

func TestOldEtcdGetsAWarning(t *testing.T) {
	var p etcdProgram
	for version, old := range map[string]bool{"3.4.16": true, "3.5.21": true, "3.6.0": false, "3.10.1": false, "4.0.0": false} {
		require.NoError(t, p.readVersion("etcd Version: "+version+"\nGit SHA: none\n"))
		require.Equal(t, old, strings.Contains(p.warning(), version), version)
	}
	require.ErrorContains(t, p.readVersion("etcdctl version: 3.6.0\n"), "not an etcd server")
}
