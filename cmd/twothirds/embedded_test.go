//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// The server does not call Main, and compiles only with a tag of its own.
func TestEmbeddedReplicas(t *testing.T) {
	longtest.Only(t)
	dir, err := filepath.Abs("testdata/embedded")
	require.NoError(t, err)
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -ldflags=-s -tags=needed")
	binary := filepath.Join(t.TempDir(), "server")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-tags=needed,twothirds_adversary", "-o", binary, dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	inBenchDir(t)

	t.Run("bench on Run", func(t *testing.T) { benchEquivocates(t, " --ops ops --app "+dir+" -- run {config}") })
	app := " --ops ops --app " + binary
	t.Run("bench on Open", func(t *testing.T) { benchEquivocates(t, app+" -- open {config}") })
	t.Run("chaos", func(t *testing.T) { chaosEquivocates(t, app+" -- run {config}") })
	t.Run("no route", func(t *testing.T) { refusedBeforeTheLoad(t, app+" -- no-environment {config}") })
}

// A machine that is too busy for a view change during the short fault gets a longer one.
func benchEquivocates(t *testing.T, app string) {
	for _, times := range []string{"--for 1500ms --fault-for 1300ms", "--for 30s --fault-for 29s"} {
		flags := "bench --rate 100 --warm 0 --fault equivocating-primary --fault-at 100ms " + times + app
		stdout, stderr, code := program(t, strings.Fields(flags)...)
		if code == 0 && strings.Contains(stdout, "hit replicas") && !strings.Contains(stdout, "view changes 0") {
			return
		}
		t.Log(stdout, stderr)
	}
	t.Fatal("the backups did not replace a primary that equivocates")
}

// A spare replaces the Byzantine member, although the server has neither --liar nor --bootstrap.
func chaosEquivocates(t *testing.T, app string) {
	const scenario = "replicas = 4\nheal = \"1s\"\nload = \"1s\"\n[[byzantine]]\nreplica = 0\nbehaviour = \"equivocate\"\n"
	require.NoError(t, os.WriteFile("scenario.toml", []byte(scenario), 0o600))

	stdout, stderr, code := program(t, strings.Fields("chaos scenario.toml --rate 50 --default-settings"+app)...)

	require.Zero(t, code, stdout+stderr)
	require.Regexp(t, `(?s)falsified [1-9]\d* messages.*replica 4 has replaced replica 0.*view changes +[1-9]`, stdout)
}

func refusedBeforeTheLoad(t *testing.T, app string) {
	for _, command := range []string{"bench --fault equivocating-primary", "chaos --faults liar"} {
		stdout, stderr, code := program(t, strings.Fields(command+app)...)

		require.Equal(t, cli.ExitUsage, code, stderr)
		require.Empty(t, stdout)
		require.Contains(t, stderr, "keep TWOTHIRDS_INJECT in its environment")
		require.NotContains(t, stderr, "-tags")
	}
}
